// The oracle. It sees only the commands that ran, the provider's books and how the jobs ended, and uses none of mosaik's code.
import { RunViolation } from "../../invariants/index.ts";
import type { Status, Step } from "./machine.ts";
import type { Provider } from "./provider.ts";

export const FINAL: readonly Status[] = ["accepted", "declined", "refunded"];

/** The steps of each order. */
export type History = ReadonlyMap<string, readonly Step[]>;
/** The outcomes of each order's jobs, as their queues have them. A deleted job has none. */
export type Outcomes = Readonly<Record<"charge" | "refund", ReadonlyMap<string, readonly string[]>>>;

export class Ledger {
  /** What has happened, so that the story can prove that it has tested each case. */
  readonly seen = new Set<string>();
  /** The failures that the story has caused for each order. No report may name another, except for a lost worker. */
  readonly causes = new Map<string, string>();
  readonly #provider: Provider;
  readonly #fail: (violation: Error) => void;
  /** By position, which a restore does not reuse. */
  readonly #steps = new Map<number, { readonly id: string; readonly step: Step; readonly text: string }>();
  readonly #statuses = new Map<string, Status>();
  readonly #lost: { readonly id: string; readonly step: Step }[] = [];

  constructor(provider: Provider, fail: (violation: Error) => void) {
    this.#provider = provider;
    this.#fail = fail;
  }

  get position(): number {
    return Math.max(0, ...this.#steps.keys());
  }

  statusOf(id: string): Status | undefined {
    return this.#statuses.get(id);
  }

  /** Checks the last of an order's steps, as soon as a replica runs it. */
  onStep(id: string, steps: readonly Step[]): void {
    const [step, text] = [steps.at(-1) as Step, JSON.stringify([id, steps])];
    const first = this.#steps.get(step.position);
    try {
      if (first === undefined) this.#checkStep(id, steps.slice(0, -1), step);
      else if (first.text !== text)
        throw new RunViolation("equal-states", `at position ${step.position}, replicas have ${first.text} and ${text}`);
    } catch (violation) {
      this.#fail(violation as Error);
    }
    if (first === undefined) this.#statuses.set(id, step.status);
    this.#steps.set(step.position, { id, step: { ...step }, text });
  }

  /** Forgets the steps that the restored history lacks, among those from the start of the backup to the restore. */
  onRestore(history: History, afterPosition: number, lastPosition: number): void {
    for (const [at, known] of this.#steps) {
      if (at <= afterPosition || at > lastPosition || history.get(known.id)?.some((step) => step.position === at))
        continue;
      this.#steps.delete(at);
      this.#lost.push(known);
    }
  }

  /** Checks a history in which all work has ended. @throws RunViolation */
  checkEnd(history: History, outcomes: Outcomes): void {
    for (const [position, { id, step }] of this.#steps)
      if (!history.get(id)?.some((kept) => kept.position === position))
        throw new RunViolation("durability", `${id} has lost its ${step.command} at position ${position}`);
    for (const [id, steps] of history) {
      const text = `${id}: ${describe(steps)}`;
      if (timerAfter(steps) !== undefined) throw new RunViolation("timer-fires-once", `no timer fired for ${text}`);
      const countOf = (name: Step["command"]): number => steps.filter(({ command }) => command === name).length;
      if (countOf("remind") !== countOf("askForReminder"))
        throw new RunViolation("timer-fires-once", `not exactly one reminder for ${text}`);
      this.#checkReported("charge", id, steps, outcomes);
      if (steps.some(({ status }) => status === "refunding")) this.#checkReported("refund", id, steps, outcomes);
      const { status } = steps.at(-1) as Step;
      if (!FINAL.includes(status)) throw new RunViolation("order-ends", `no final state for ${text}`);
      this.#checkMoney(id, status);
      this.seen.add(status);
    }
  }

  #checkStep(id: string, before: readonly Step[], step: Step): void {
    const { command, timeMs, version, status, deadlineMs, ending, timer } = step;
    const [timerMs, previous] = [timerAfter(before), before.at(-1)?.status];
    const text = `${id}: ${describe([...before, step])}`;
    if (timer !== null && timer !== `${command}/${id}`)
      throw new RunViolation("own-command", `the timer ${timer} has sent the last command of ${text}`);
    if (previous !== undefined && FINAL.includes(previous) && status !== previous)
      throw new RunViolation("order-ends", `a second final state for ${text}`);
    if (command === "timeOut" && timerMs === undefined) {
      const hasFired = before.some((earlier) => earlier.command === "timeOut");
      if (hasFired) throw new RunViolation("timer-fires-once", `the timer fired again for ${text}`);
      throw new RunViolation("timer-cancelled", `a timer that is not set fired for ${text}`);
    }
    if (command === "timeOut" && timeMs < deadlineMs)
      throw new RunViolation("timer-not-early", `the timer fired ${deadlineMs - timeMs} ms early for ${text}`);
    if (ending !== null) {
      const kind = command === "chargeEnded" ? "charge" : "refund";
      const possible = ending.ok ? [this.#provider.receiptOf(kind, id)] : this.#failuresOf(kind, id);
      if (!possible.includes(ending.outcome)) throw new RunViolation("job-reported", `a false outcome for ${text}`);
      this.seen.add(`${kind} ${ending.ok ? "done" : ending.outcome}`);
    }
    this.seen.add(`${command} in version ${version}`);
    if (timerMs !== undefined && timeMs >= timerMs) this.seen.add(`${command} with a due timer`);
    if (command === "timeOut" && before[0]?.version === 1) this.seen.add("timeOut of an order from version 1");
    if (status === "expired") this.seen.add("timeout during the charge");
    if (previous === "stuck" && status === "refunded") this.seen.add("refund retried");
  }

  #failuresOf(kind: "charge" | "refund", id: string): (string | undefined)[] {
    const isDeclined = this.#provider.countOf(kind, id) > 0 && this.#provider.receiptOf(kind, id) === undefined;
    return ["worker-lost", this.causes.get(`${kind} ${id}`), isDeclined ? "declined" : undefined];
  }

  #checkReported(kind: "charge" | "refund", id: string, steps: readonly Step[], outcomes: Outcomes): void {
    const [outcome = "deleted", ...others] = outcomes[kind].get(id) ?? [];
    if (others.length > 0)
      throw new RunViolation("exactly-once", `${id} has ${others.length + 1} jobs for its ${kind}`);
    if (steps.some(({ command, ending }) => command === `${kind}Ended` && ending?.outcome === outcome)) return;
    throw new RunViolation("job-reported", `the ${kind} is ${outcome}, which never reached ${id}: ${describe(steps)}`);
  }

  #checkMoney(id: string, status: Status): void {
    const isCharged = this.#provider.receiptOf("charge", id) !== undefined;
    const isRefunded = this.#provider.receiptOf("refund", id) !== undefined;
    // A restore cannot take back a refund, so such an order may be accepted although its customer has the money.
    const wasRefunding = this.#lost.some((lost) => lost.id === id && lost.step.command === "timeOut");
    const isRight = {
      accepted: isCharged && (!isRefunded || wasRefunding),
      declined: !isCharged,
      refunded: isRefunded,
    }[status as string];
    if (!isRight)
      throw new RunViolation("paid-once", `${id} is ${status}, with charged: ${isCharged}, refunded: ${isRefunded}`);
    if (wasRefunding && status === "refunded" && this.#provider.countOf("refund", id) > 1)
      this.seen.add("timeOut and refund in both histories");
  }
}

/** The model of an order's timer. @returns when it is due, or undefined if it is not set */
function timerAfter(steps: readonly Step[]): number | undefined {
  let atMs: number | undefined;
  for (const { command, version, status, deadlineMs } of steps) {
    if (command === "place" || command === "reschedule") atMs = version >= 2 ? deadlineMs : undefined;
    else if (command === "timeOut" || (status !== "charging" && status !== "paid")) atMs = undefined;
  }
  return atMs;
}

function describe(steps: readonly Step[]): string {
  const startMs = steps[0]?.timeMs ?? 0;
  const textOf = ({ command, ending, timeMs, status }: Step): string =>
    `${command}${ending === null ? "" : ` (${ending.outcome})`} at ${timeMs - startMs} ms makes it ${status}`;
  return steps.map(textOf).join(", ");
}
