/** Reads the CPU time of the processes of a side. Other load on the host affects it much less than it affects a rate. */
import type { ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import type { Meter } from "./harness.ts";
import type { Part } from "./hosts.ts";

/** The CPU time of all threads of a process, from Linux's nanosecond counters. Reading it does not wake the process. Undefined on other systems. */
export function processorUsOf({ pid }: Pick<ChildProcess, "pid">): number | undefined {
  const nsOf = (task: string): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, "latin1"), 10);
  try {
    return readdirSync(`/proc/${pid}/task`).reduce((sum, task) => sum + nsOf(task), 0) / 1_000;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Meters one side: the processes of these parts, each counted once, and the servers that they use. */
export function meterOf(
  parts: readonly Pick<Part, "host">[],
  servers: readonly Pick<ChildProcess, "pid">[] = [],
): Meter {
  const hosts = [...new Set(parts.map(({ host }) => host))];
  return async () => {
    const usages = await Promise.all(hosts.map((host) => host.usage()));
    const times = [...usages.map(({ processorUs }) => processorUs), ...servers.map(processorUsOf)];
    const p99s = usages.flatMap(({ p99Us }) => p99Us ?? []);
    return {
      processorUs: times.every((us) => us !== undefined) ? sumOf(times) : undefined,
      operations: sumOf(usages.map(({ operations }) => operations)),
      // If several processes have callers, the slowest one counts.
      p99Us: p99s.length === 0 ? undefined : Math.max(...p99s),
    };
  };
}

export function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}
