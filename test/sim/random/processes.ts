import { fork } from "node:child_process";
import { availableParallelism } from "node:os";
import type { SeedReport } from "./seed-run.ts";

/** What one seed gave, and how long it took. */
export interface SeedResult {
  readonly report: SeedReport;
  readonly wallMs: number;
}

/** Tells a process which part of the seeds is its own: `1/2` is each second one, from the second on. */
const SHARE = "MOSAIK_SIM_SHARE";

/** The part of the seeds that this process was started for. Undefined: it was started by a person. */
export function ownShare(): { readonly number: number; readonly of: number } | undefined {
  const [number, of] = (process.env[SHARE] ?? "").split("/").map(Number);
  if (number === undefined || of === undefined) return undefined;
  process.once("disconnect", () => process.exit());
  return { number, of };
}

/** Gives the process that started this one the result of its next seed. */
export function tellResult(result: SeedResult): void {
  process.send?.(result);
}

/** Runs this program again, once for each processor, and gives the results of all seeds in their order. */
export async function* resultsOfProcesses(base: number, seeds: number): AsyncGenerator<SeedResult> {
  const count = Math.min(availableParallelism(), seeds);
  const shares = Array.from({ length: count }, (_, number) => startShare(`${number}/${count}`));
  const stop = (): void => {
    for (const share of shares) share.stop();
  };
  // A seed may never end, so these processes must not outlive this one.
  process.once("exit", stop);
  process.once("SIGTERM", () => process.exit(143));
  try {
    for (let seed = 0; seed < seeds; seed++) {
      const result = await (shares[seed % count] as Share).next();
      if (result === undefined) throw new Error(`the process that ran seed ${base + seed} ended`);
      yield result;
    }
  } finally {
    stop();
  }
}

type Share = ReturnType<typeof startShare>;

function startShare(share: string) {
  const [program = "", ...args] = process.argv.slice(1);
  const child = fork(program, args, { env: { ...process.env, [SHARE]: share }, serialization: "advanced" });
  const results: SeedResult[] = [];
  let isOver = false;
  let wake = (): void => {};
  child.on("message", (result) => {
    results.push(result as SeedResult);
    wake();
  });
  // Comes after the last result, which the event of the exit may not.
  child.on("disconnect", () => {
    isOver = true;
    wake();
  });
  return {
    /** Undefined if the process has ended. */
    async next(): Promise<SeedResult | undefined> {
      for (;;) {
        const result = results.shift();
        if (result !== undefined || isOver) return result;
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    },
    stop: (): void => void child.kill("SIGKILL"),
  };
}
