// The application whose stores and histories were recorded: a workflow with timers, whose payments report their ends.
import {
  cancelTimer,
  defineMachine,
  defineQueue,
  deliverJobs,
  emit,
  type Network,
  type OpenOptions,
  setTimer,
} from "../../../src/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";

const Payments = defineQueue<string, string>("payments");

/** @param lateMs - turns the recorded build into one that sets other deadlines */
export function ordersMachine(lateMs = 0) {
  return defineMachine("orders", {
    clock: "wall",
    emits: [Payments],
    onTimer: (id) => ({ fire: id }),
    // `outcomes` has no prototype, so that it can hold an order named `__proto__`.
    state: () => ({ fired: [] as string[], outcomes: Object.create(null) as Record<string, string[]> }),
    commands: {
      place(_state, order: string, context) {
        emit(context, Payments, order, { id: order, idempotencyKey: `charge/${order}` });
      },
      paymentEnded({ outcomes }, { order, outcome }: { order: string; outcome: string }) {
        outcomes[order] = [...(outcomes[order] ?? []), outcome];
      },
      remind(_state, { id, afterMs }: { id: string; afterMs: number }, context) {
        setTimer(context, id, context.timeMs + afterMs + lateMs);
      },
      forget: (_state, id: string, context) => void cancelTimer(context, id),
      fire: ({ fired }, id: string) => void fired.push(id),
    },
    queries: {
      fired: ({ fired }) => fired,
      outcomes: ({ outcomes }) => Object.entries(outcomes),
      hasPrototype: ({ outcomes }) => Object.getPrototypeOf(outcomes) !== null,
    },
  });
}

export type Diner = ReturnType<typeof openDiner>;
type DinerOptions = Pick<OpenOptions, "tuning" | "from">;

export function openDiner(network: Network, { tuning, from }: DinerOptions = {}, machine = ordersMachine()) {
  const orders = network.groups.join("orders", { expect: 1, machine, tuning, from });
  const jobs = network.collections.join("jobs", { expect: 1, tuning });
  return { orders, jobs, payments: jobs.collection(Payments) };
}

/** @param brokenOrder - the order for which `onEnd` throws */
export function deliver({ orders, jobs }: Diner, brokenOrder?: string) {
  return deliverJobs(orders, jobs, Payments, {
    onEnd(job) {
      if (job.value === brokenOrder) throw new Error("a bug in onEnd");
      return { paymentEnded: { order: job.value, outcome: job.ok ? job.result : job.failure.reason } };
    },
  });
}

/** Runs the remaining payments for a minute, and returns the attempt and idempotency key of each run, by order. */
export async function chargeAll(nodes: Nodes, diner: Diner) {
  const runs: { order: string; attempt: number; idempotencyKey: string }[] = [];
  const delivery = deliver(diner);
  const worker = diner.payments.work(({ value: order, attempt, idempotencyKey }) => {
    runs.push({ order, attempt, idempotencyKey });
    return "paid later";
  });
  await nodes.sleep(60_000);
  await Promise.all([worker.close(), delivery.close()]);
  return runs.sort((a, b) => (a.order < b.order ? -1 : 1));
}
