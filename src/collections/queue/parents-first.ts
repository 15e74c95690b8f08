// The group takes an unknown job for done, so a sender adds each job behind those that its `after` names. Only such a job
// moves, with the later writes that depend on it.
import { badOption } from "../../env/index.ts";
import { KIND, type Operation, SortedIndex } from "../state/index.ts";
import type { AddJob, JobName } from "../state/queue/index.ts";
import type { JobOptions } from "./types.ts";

type JobOperation = Operation & Partial<Pick<AddJob, "job">> & { readonly key?: unknown };

/** The job that a write concerns. Only a write that adds it has `after`. */
type JobWrite = Readonly<{ queue: string; id: unknown; after: readonly JobName[] | undefined }>;

/**
 * Orders the operations of a transaction.
 *
 * @throws `bad-option` if jobs wait for each other
 */
export function parentsFirst(operations: readonly JobOperation[]): readonly Operation[] {
  if (!operations.some(({ job }) => job !== undefined && job.after.length > 0)) return operations;
  const writes = operations.map(({ kind, collection: queue, job, key }) => ({
    queue,
    id: kind === KIND.queue ? (job?.id ?? key) : undefined,
    after: job?.after,
  }));
  return orderOf(writes).map((at) => operations[at] as Operation);
}

/**
 * Orders the jobs of an `addMany`, which validates them later. Only an array is known to end, so any other source keeps
 * its order. Reading the result throws `bad-option` if jobs wait for each other.
 */
export function withParentsFirst<T extends JobOptions>(
  queue: string,
  jobs: Iterable<T> | AsyncIterable<T>,
): Iterable<T> | AsyncIterable<T> {
  const afterOf = (job: T | undefined): readonly JobName[] =>
    Array.isArray(job?.after) ? job.after.filter((name) => name?.queue === queue) : [];
  if (!Array.isArray(jobs) || !jobs.some((job) => job?.after !== undefined)) return jobs;
  return (function* () {
    for (const at of orderOf(Array.from(jobs, (job) => ({ queue, id: job?.id, after: afterOf(job) })))) yield jobs[at];
  })();
}

/** The indexes of the writes. The next is always the first that waits for no other, so the jobs of a `key` stay in order. */
function orderOf(writes: readonly JobWrite[]): readonly number[] {
  const waitsFor = prerequisitesOf(writes);
  const [ordered, waiting] = [new Set<number>(), new Map<number, number[]>()];
  const ready = new SortedIndex<number>((one, other) => one < other);
  for (const at of writes.keys()) ready.add(at);
  for (let at = ready.first; at !== undefined; at = ready.first) {
    ready.delete(at);
    const missing = waitsFor[at]?.findLast((other) => !ordered.has(other));
    if (missing !== undefined) {
      if (waiting.get(missing)?.push(at) === undefined) waiting.set(missing, [at]);
      continue;
    }
    ordered.add(at);
    for (const released of waiting.get(at) ?? []) ready.add(released);
  }
  const stuck = writes.find((_, at) => waiting.has(at) && !ordered.has(at));
  if (stuck === undefined) return [...ordered];
  const job = `job \`${stuck.id}\` of \`${stuck.queue}\``;
  throw badOption("after", `of ${job} leads to jobs of this call that wait for each other: remove the cycle`);
}

/** For each write, the indexes of those that must come before it. */
function prerequisitesOf(writes: readonly JobWrite[]): readonly (readonly number[])[] {
  const textOf = ({ queue, id }: JobName): string => `${queue.length}:${queue}${id}`;
  const names = writes.map(({ queue, id }) => (typeof id === "string" ? textOf({ queue, id }) : undefined));
  const [firstAdds, latest] = [new Map<string, number>(), new Map<string, number>()];
  for (const [at, name] of names.entries())
    if (name !== undefined && writes[at]?.after !== undefined && !firstAdds.has(name)) firstAdds.set(name, at);
  return names.map((name, at) => {
    // A job that names its own id waits for the previous job with that id.
    const parents = (writes[at]?.after ?? []).map(textOf).filter((parent) => parent !== name);
    const before = parents.map((parent) => Math.max(firstAdds.get(parent) ?? -1, latest.get(parent) ?? -1));
    if (name !== undefined) {
      before.push(latest.get(name) ?? -1);
      latest.set(name, at);
    }
    return before.filter((index) => index >= 0);
  });
}
