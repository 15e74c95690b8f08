import { JOB_STATES, type JobRecord, type QueueCollection } from "../state/queue/index.ts";
import { type JobItem, jobItem, type KeyOfJob } from "./raw-job-items.ts";

/** Selects the jobs that match every field that is set. */
export interface JobSearch {
  readonly state?: string | undefined;
  readonly key?: string | undefined;
  /** The hash of a name that was passed to `emit`. Only a job that stores its key can have it. */
  readonly hashOfName?: string | undefined;
  /** Any job's idempotency key. A job needs to match only one of the two hashes. */
  readonly hash?: string | undefined;
  /** `offset` and `limit` apply to the matches of all states together. */
  readonly offset: number;
  readonly limit: number;
}

/** Yields after each slice of its work. `matched` also counts the jobs outside the page. */
export type SlicedSearch = Generator<void, { readonly matched: number; readonly items: readonly JobItem[] }, void>;

/** A slice ends at whichever comes first. Each takes a few milliseconds if every job has to be hashed. */
export const SEARCH_SLICE = { jobs: 1_000, hashedBytes: 1_024 * 1_024 } as const;

/**
 * Searches the queue as it is when the first slice starts, so a job that changes its state later is found exactly once.
 * The order is that of `jobItems`.
 */
export function* searchJobs(queue: QueueCollection | undefined, search: JobSearch, keyOf: KeyOfJob): SlicedSearch {
  const { state, key, hashOfName, hash, offset, limit } = search;
  const states = JOB_STATES.filter((one) => (state ?? one) === one);
  const lists = queue === undefined ? [] : states.map((one) => queue.indexes[one].capture());
  const items: JobItem[] = [];
  let [matched, jobs, hashedBytes] = [0, 0, 0];
  const countedKeyOf: KeyOfJob = (job) => {
    if (job.extras?.idempotencyKey === undefined) hashedBytes += job.value.length;
    return keyOf(job);
  };
  const isMatch = (job: JobRecord): boolean => {
    if (key !== undefined && job.lane !== key) return false;
    if (hashOfName !== undefined && job.extras?.idempotencyKey === hashOfName) return true;
    return hash === undefined ? hashOfName === undefined : countedKeyOf(job) === hash;
  };
  for (const list of lists) {
    const isReversed = list.at(0)?.hasEnded === true;
    for (let at = 0; at < list.length; at++) {
      const job = list.at(isReversed ? list.length - 1 - at : at) as JobRecord;
      if (isMatch(job) && matched++ >= offset && items.length < limit) items.push(jobItem(job, false, countedKeyOf));
      if (++jobs < SEARCH_SLICE.jobs && hashedBytes < SEARCH_SLICE.hashedBytes) continue;
      [jobs, hashedBytes] = [0, 0];
      yield;
    }
  }
  return { matched, items };
}
