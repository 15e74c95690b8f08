// What the compiler must infer for `onEnd` and `emit`, and what it must reject. Checked by tsc; nothing here runs.
import { z } from "zod";
import {
  type CollectionGroup,
  defineClassMachine,
  defineMachine,
  defineQueue,
  deliverJobs,
  type EndedJob,
  emit,
  type Group,
  type JobFailure,
} from "../../../src/index.ts";
import { localMachine } from "../../../src/testing/index.ts";

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
function same<A, B>(_proof: Equal<A, B>): void {}

const Charges = defineQueue<{ order: string }, number>("charges");
const Mails = defineQueue("mails", { schema: z.object({ locale: z.string().default("en") }) });
const Orders = defineMachine("orders", {
  emits: [Charges, Mails],
  state: () => ({ count: 0 }),
  commands: {
    place(_, order: string, context) {
      emit(context, Charges, { order }, { idempotencyKey: order, attempts: 3 });
      // @ts-expect-error the key is a string
      emit(context, Charges, { order }, { idempotencyKey: 7 });
    },
    paid: (_, _payment: { order: string; receipt: number }) => {},
    failed: (_, _reason: string) => {},
    ended: (_, _job: EndedJob<{ order: string }, number>) => {},
    count: (state) => ++state.count,
  },
});

export function functions(orders: Group<typeof Orders>, jobs: CollectionGroup): void {
  deliverJobs(orders, jobs, Charges, {
    onEnd(job) {
      same<typeof job.value, { order: string }>(true);
      // @ts-expect-error only a job that is `ok` has a result
      job.result;
      if (job.ok) return { paid: { order: job.value.order, receipt: job.result } };
      same<typeof job.failure, JobFailure>(true);
      return job.failure.reason === "deleted" ? undefined : { failed: job.failure.reason };
    },
  });
  deliverJobs(orders, jobs, Charges, { onEnd: (ended) => ({ ended }) });
  deliverJobs(orders, jobs, Mails, { onEnd: ({ value }) => ({ failed: value.locale }) });
  deliverJobs(orders, jobs, Mails, { onEnd: () => "count" });
  // @ts-expect-error there is no such command
  deliverJobs(orders, jobs, Charges, { onEnd: () => ({ payed: 1 }) });
  // @ts-expect-error the command's input has the wrong type
  deliverJobs(orders, jobs, Charges, { onEnd: ({ ok }) => ({ failed: ok }) });
  // @ts-expect-error `onEnd` is synchronous
  deliverJobs(orders, jobs, Charges, { onEnd: async () => ({ failed: "" }) });
  // @ts-expect-error only `emit` takes the key
  void jobs.collection(Charges).add({ order: "7" }, { idempotencyKey: "7" });
  const key = localMachine(Orders).emitted(Charges)[0]?.idempotencyKey;
  same<typeof key, string | undefined>(true);
}

const Ledger = defineClassMachine(
  "ledger",
  () => ({ apply: (_: { type: "paid"; receipt: number } | { type: "failed" }) => {}, query: () => 0 }),
  { commands: "unnamed", emits: [Charges] },
);

export function classes(ledger: Group<typeof Ledger>, jobs: CollectionGroup): void {
  deliverJobs(ledger, jobs, Charges, {
    onEnd: (job) => (job.ok ? { type: "paid", receipt: job.result } : { type: "failed" }),
  });
  deliverJobs(ledger, jobs, Charges, { onEnd: () => ({ type: "failed" }) });
  // @ts-expect-error the receipt is missing
  deliverJobs(ledger, jobs, Charges, { onEnd: () => ({ type: "paid" }) });
}
