// The workflow: an order is charged, and then either accepted before its timeout, or refunded.
import type * as mosaik from "../../../../src/index.ts";
import type { ApplyContext } from "../../../../src/index.ts";
import { type Chore, type ChoreHooks, type ChoreState, choreCommandsOf, choreQueuesOf } from "./chores.ts";

/** The exports of today's code, or of a release. */
export type Mosaik = typeof mosaik;

/** An order is `expired` if it timed out during its charge, and `stuck` until an operator retries its refund. */
export type Status = "charging" | "expired" | "paid" | "refunding" | "stuck" | "accepted" | "declined" | "refunded";

/** `outcome` is the provider's receipt, or the reason of the failure. */
export type Ending = Readonly<{ id: string; ok: boolean; outcome: string }>;

/** A command that has run. Orders keep their steps, so that each history carries its own evidence. */
export interface Step {
  readonly command:
    | ("place" | "reschedule" | "accept" | "expire" | "timeOut" | "chargeEnded" | "refundEnded")
    | ("askForReminder" | "remind");
  readonly position: number;
  readonly timeMs: number;
  readonly version: number;
  /** After the command. */
  readonly status: Status;
  readonly deadlineMs: number;
  readonly ending: Ending | null;
  /** The id of the timer that has sent the command. */
  readonly timer: string | null;
}

interface Order {
  status: Status;
  deadlineMs: number;
  steps: Step[];
}

type State = ChoreState & { orders: Map<string, Order> };
type Firing = { id: string; timer: string };
type Timeout = { id: string; timeoutMs: number };

export interface Hooks extends ChoreHooks {
  /** Called on every replica, also in a replay. */
  onStep(id: string, steps: readonly Step[]): void;
  /** Called on the leader, before it sends the timer's command. */
  onTimer(id: string): void;
}

const OUTBOX_BYTES_MAX = 768 * 1_024;

export function queuesOf({ defineQueue }: Mosaik) {
  return {
    Charges: defineQueue<string, string>("charges"),
    Refunds: defineQueue<string, string>("refunds"),
    Deadlines: defineQueue<{ id: string; atMs: number }>("deadlines"),
  };
}

/**
 * Version 1 has a delayed job for each timeout. Version 2 has a timer instead, names the refund's key, and has chores.
 * Reminders are two more commands and a kind of timer, which need no new version.
 */
export function ordersOf(api: Mosaik, version: 1 | 2, hasReminders: boolean, hooks: Hooks) {
  const { timeOut, askForReminder, remind, ...first } = commandsOf(api, version, hooks);
  const second = { ...first, timeOut, ...choreCommandsOf(api, hooks) };
  const commands = { ...second, askForReminder, remind };
  const onTimer = (timer: string) => {
    const [kind, id] = timer.split("/") as [string, string];
    hooks.onTimer(id);
    if (kind === "survey") return { survey: id };
    if (kind === "renew") return { renew: id };
    // It should throw for a kind that it does not know, but mosaik cannot rely on that.
    return kind === "remind" && hasReminders ? { remind: { id, timer } } : { timeOut: { id, timer } };
  };
  return api.defineMachine("orders", {
    version,
    clock: "wall",
    emits: Object.values({ ...queuesOf(api), ...(version === 2 && choreQueuesOf(api)) }),
    ...(version === 2 && { onTimer, maxOutboxBytes: OUTBOX_BYTES_MAX }),
    state: (): State => ({ orders: new Map(), chores: { survey: new Map(), mailed: new Map(), renew: new Map() } }),
    commands: (version === 1 ? first : hasReminders ? commands : second) as typeof commands,
    queries: {
      runs: ({ chores }, chore: Chore) => [...chores[chore].values()],
      status: ({ orders }, id: string) => orders.get(id)?.status,
      statuses: ({ orders }) => new Map(Array.from(orders, ([id, { status }]) => [id, status])),
      steps: ({ orders }) => new Map(Array.from(orders, ([id, { steps }]) => [id, [...steps]])),
    },
  });
}

function effectsOf(api: Mosaik, version: 1 | 2) {
  const { Charges, Refunds, Deadlines } = queuesOf(api);
  return {
    charge: (context: ApplyContext, id: string, attempts: number | null) =>
      api.emit(context, Charges, id, { id, ...(attempts !== null && { attempts }) }),
    refund(context: ApplyContext, id: string): Status {
      api.emit(context, Refunds, id, context.version >= 2 ? { idempotencyKey: id } : {});
      return "refunding";
    },
    setTimeout(context: ApplyContext, { id, timeoutMs }: Timeout): number {
      const atMs = context.timeMs + timeoutMs;
      if (version === 1 || !api.setTimer(context, `timeOut/${id}`, atMs))
        api.emit(context, Deadlines, { id, atMs }, { at: atMs });
      return atMs;
    },
    cancelTimeout(context: ApplyContext, id: string): void {
      if (version === 2) api.cancelTimer(context, `timeOut/${id}`);
    },
  };
}

function commandsOf(api: Mosaik, version: 1 | 2, hooks: Hooks) {
  const effects = effectsOf(api, version);
  /** @param change - returns the new status */
  const step =
    <Input>(command: Step["command"], change: (order: Order, input: Input, context: ApplyContext) => Status) =>
    ({ orders }: State, input: Input, context: ApplyContext): void => {
      const id = typeof input === "string" ? input : (input as { id: string }).id;
      if (orders.has(id) === (command === "place")) throw new api.Rejection("wrong-id");
      const order = orders.get(id) ?? { status: "charging", deadlineMs: 0, steps: [] };
      order.status = change(order, input, context);
      const [{ status, deadlineMs }, { position, timeMs, version }] = [order, context];
      const ending = command.endsWith("Ended") ? (input as Ending) : null;
      const timer = (input as Partial<Firing>).timer ?? null;
      order.steps.push({ command, position, timeMs, version, status, deadlineMs, ending, timer });
      orders.set(id, order);
      hooks.onStep(id, order.steps);
    };
  const timeOut = ({ status }: Order, id: string, context: ApplyContext): Status => {
    if (status === "charging") return "expired";
    return status === "paid" ? effects.refund(context, id) : status;
  };
  return {
    place: step("place", (order, input: Timeout & { attempts: number | null }, context) => {
      effects.charge(context, input.id, input.attempts);
      order.deadlineMs = effects.setTimeout(context, input);
      return "charging";
    }),
    // These two change the timer before they check the order, because a rejected command must leave the timer as it was.
    reschedule: step("reschedule", (order, input: Timeout, context) => {
      const deadlineMs = effects.setTimeout(context, input);
      if (order.status !== "charging" && order.status !== "paid") throw new api.Rejection("too-late");
      order.deadlineMs = deadlineMs;
      return order.status;
    }),
    accept: step("accept", ({ status }, id: string, context) => {
      effects.cancelTimeout(context, id);
      if (status !== "paid") throw new api.Rejection("not-paid");
      return "accepted";
    }),
    expire: step("expire", (order, { id, atMs }: { id: string; atMs: number }, context) =>
      atMs === order.deadlineMs ? timeOut(order, id, context) : order.status,
    ),
    timeOut: step("timeOut", (order, { id }: Firing, context) => timeOut(order, id, context)),
    askForReminder: step("askForReminder", ({ status }, { id, timeoutMs }: Timeout, context) => {
      api.setTimer(context, `remind/${id}`, context.timeMs + timeoutMs);
      return status;
    }),
    remind: step("remind", ({ status }, _firing: Firing) => status),
    chargeEnded: step("chargeEnded", ({ status }, { id, ok, outcome }: Ending, context) => {
      if (status !== "charging" && status !== "expired") return status;
      if (ok && status === "charging") return "paid";
      effects.cancelTimeout(context, id);
      // After any other failure, the provider may have taken the money.
      return outcome === "declined" ? "declined" : effects.refund(context, id);
    }),
    refundEnded: step("refundEnded", ({ status }, { ok }: Ending) =>
      ok || status === "refunded" ? "refunded" : "stuck",
    ),
  };
}
