// The result of `add` remembers its group. The portable client includes this file.

/** The property is not enumerable, so a copy of the result is a plain `{ queue, id }`. It is part of the gateway protocol. */
export const JOB_GROUP = "~group";

export function withGroup<T extends object>(job: T, group: string): T {
  return Object.defineProperty(job, JOB_GROUP, { value: group });
}

/** Undefined unless the value is the result of `add`. */
export function groupOfJob(job: unknown): unknown {
  return (job as { readonly [JOB_GROUP]?: unknown } | undefined)?.[JOB_GROUP] ?? undefined;
}
