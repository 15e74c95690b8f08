// A job's `finish` counts the id of its `add`, so the ledger sees a job that is lost, added twice or finished twice.
import { type CollectionGroup, defineQueue } from "../../../../src/collections/index.ts";
import { mosaikError } from "../../../../src/env/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Actor } from "./actor.ts";
import { Counts, type Ledger } from "./ledger.ts";
import { LEASE_MS } from "./locks.ts";

export const Tasks = defineQueue<number>("tasks");

export async function addJob(actor: Actor, ledger: Ledger): Promise<void> {
  await ledger.write(actor, "add", (id) => actor.store.collection(Tasks).add(id, actor.deadline()));
}

export function startWorker(actor: Actor, ledger: Ledger): void {
  const { store, random, context } = actor;
  const fail = (error: unknown): void => context.simulation.world.fail(error);
  const worker = store.collection(Tasks).work(
    async (job) => {
      await actor.sleep(random.between(1, random.pick([50, 50, 2_000])));
      if (random.chance(1, 8)) throw new Error("try again");
      const finish = (id: number) =>
        job
          .finish((on) => {
            for (const key of [job.value, id]) on(store.collection(Counts)).increment(key);
          })
          .catch((error: unknown) => {
            // As `finish` documents, it may have committed even if it throws the reason of `signal`.
            throw error === job.signal.reason
              ? mosaikError("outcome-unknown", `${error}`, { outcome: "unknown" })
              : error;
          });
      const finished = await ledger.write(actor, "finish", finish).catch(fail);
      if (finished?.type !== "ok") throw new Error("`finish` has failed");
    },
    { concurrency: 3, leaseMs: LEASE_MS, attempts: 100, backoffMs: 100 },
  );
  void worker.closed.then((cause) => cause && fail(new RunViolation("job-runs", `a worker has stopped: ${cause}`)));
}

export function areJobsDone(group: CollectionGroup): boolean {
  const { waiting, delayed, running } = group.collection(Tasks).counts;
  return waiting + delayed + running === 0;
}
