import { afterItems, type Deadline } from "../../env/index.ts";
import type { Access } from "../member/access-types.ts";
import { asBoolean } from "../member/write-helpers.ts";
import { isReportQueue } from "../outbox/report-name.ts";
import { KIND } from "../state/index.ts";
import { deleteInQueue, type JobRecord, type JobState, type QueueCollection } from "../state/queue/index.ts";
import { type On, transact } from "../transaction.ts";
import type { Queue } from "./types.ts";

/** With ids of the maximum length, one transaction still fits into a command. */
const BATCH_JOBS = 128;
/** No job has this id. */
const NO_JOB = "";
const ENDED_STATES: readonly JobState[] = ["done", "failed", "cancelled"];

/**
 * Deletes the jobs that have reached an age, except for ended ones that another job still needs for its `after`. No
 * index is sorted by age, so this node selects them, and deletes them in transactions that spare a job which was
 * retried or replaced meanwhile.
 *
 * @param state - undefined for all jobs that have ended
 * @returns their number
 */
export async function clearOlderJobs(
  access: Access,
  queue: Pick<Queue<unknown>, "name" | "delete">,
  state: JobState | undefined,
  ageMs: number,
  limits: Deadline,
): Promise<number> {
  const { name } = queue;
  const latestMs = access.env.clock.wallMs() - ageMs;
  const states = state === undefined ? ENDED_STATES : [state];
  const isOld = (job: JobRecord | undefined): boolean =>
    job !== undefined && states.includes(job.state) && (job.endedAtMs ?? job.addedAtMs) <= latestMs;
  const read = (id?: string): QueueCollection | undefined =>
    access.read(name, KIND.queue, id) as QueueCollection | undefined;
  let count = 0;
  const deleteOld = async (ids: readonly string[]): Promise<void> => {
    const run = (on: On): number => {
      const old = ids.filter((id) => isOld(read(id)?.entries.get(id)) && !isNeeded(read(id) as QueueCollection, id));
      const draft = on(queue);
      for (const id of old) draft.delete(id);
      return old.length;
    };
    try {
      const { result } = await transact(access, run, limits);
      count += result;
    } catch (cause) {
      throw afterItems(count, cause, limits.signal);
    }
  };
  // Once this command is applied, the replica has every job that was there at the call.
  await access.write(() => ({ operations: [deleteInQueue(name, NO_JOB)], resultOf: asBoolean }), limits);
  const capture = () => states.map((one) => read()?.indexes[one].capture() ?? []);
  let batch: string[] = [];
  for (const jobs of await access.until(capture, limits)) {
    for (const job of jobs) {
      if (!isOld(job) || batch.push(job.id) < BATCH_JOBS) continue;
      await deleteOld(batch);
      batch = [];
    }
  }
  await deleteOld(batch);
  return count;
}

/** The report of `onEnd` does not count, because it stays for as long as a failed job does. */
function isNeeded(queue: QueueCollection, id: string): boolean {
  return queue.edgesOf(id, 2).some(({ child, isOpen }) => !isOpen && !isReportQueue(child.queue));
}
