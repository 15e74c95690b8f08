import { badOption } from "../../env/index.ts";
import { KIND, type Operation } from "../state/index.ts";
import type { AddJob, JobName } from "../state/queue/index.ts";

type JobOperation = Operation & Partial<Pick<AddJob, "job">> & { readonly key?: unknown };

/**
 * Orders a transaction's operations so that each job is added after those that its `after` names, because the group
 * takes an unknown job for done. Only such a job moves, with the later operations that depend on it.
 *
 * @throws `bad-option` if jobs wait for each other
 */
export function parentsFirst(operations: readonly JobOperation[]): readonly Operation[] {
  if (!operations.some(({ job }) => job !== undefined && job.after.length > 0)) return operations;
  const waitsFor = prerequisitesOf(operations);
  const [ordered, waiting] = [new Set<number>(), new Map<number, number[]>()];
  for (let next = 0; next < operations.length; next++) {
    const ready = [next];
    for (const at of ready) {
      const missing = waitsFor[at]?.find((other) => !ordered.has(other));
      if (missing !== undefined) {
        if (waiting.get(missing)?.push(at) === undefined) waiting.set(missing, [at]);
        continue;
      }
      ordered.add(at);
      for (const released of waiting.get(at) ?? []) ready.push(released);
    }
  }
  const stuck = operations.find((_, at) => !ordered.has(at));
  if (stuck === undefined) return Array.from(ordered, (at) => operations[at] as Operation);
  const job = `job \`${stuck.job?.id}\` of \`${stuck.collection}\``;
  throw badOption("after", `of ${job} leads to jobs of this transaction that wait for each other: remove the cycle`);
}

/** For each operation, the indexes of those that must come before it. */
function prerequisitesOf(operations: readonly JobOperation[]): readonly (readonly number[])[] {
  const textOf = ({ queue, id }: JobName): string => `${queue.length}:${queue}${id}`;
  const names = operations.map(({ kind, collection: queue, job, key }) => {
    const id = job?.id ?? key;
    return kind === KIND.queue && typeof id === "string" ? textOf({ queue, id }) : undefined;
  });
  const [firstAdds, latest] = [new Map<string, number>(), new Map<string, number>()];
  for (const [at, name] of names.entries())
    if (name !== undefined && operations[at]?.job !== undefined && !firstAdds.has(name)) firstAdds.set(name, at);
  return names.map((name, at) => {
    if (name === undefined) return [];
    // A job that names its own id waits for the previous job with that id.
    const parents = (operations[at]?.job?.after ?? []).map(textOf).filter((parent) => parent !== name);
    const before = parents.map((parent) => Math.max(firstAdds.get(parent) ?? -1, latest.get(parent) ?? -1));
    before.push(latest.get(name) ?? -1);
    latest.set(name, at);
    return before.filter((index) => index >= 0);
  });
}
