// Runs cases in child processes. A run depends only on the code and on its seeds, so its result is kept on disk.
import { type ChildProcess, fork } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fingerprintOf, loadBuild } from "./builds.ts";
import { type Case, type Run, runCase } from "./run/run.ts";

interface Order {
  readonly build: string;
  readonly case: Case;
  readonly repeat: number;
}

interface Reply {
  readonly run: Run;
  readonly cpuMs: number;
}

const WORKER_VARIABLE = "MOSAIK_TROUBLES_WORKER";

export const isWorker = process.env[WORKER_VARIABLE] !== undefined;

/** The program of a child process. */
export function serveOrders(): void {
  let usage = { user: 0, system: 0 };
  process.once("disconnect", () => process.exit());
  process.on("message", async ({ build, case: given, repeat }: Order) => {
    const run = await runCase(await loadBuild(build), given, { repeat });
    const { user, system } = process.cpuUsage(usage);
    usage = process.cpuUsage();
    process.send?.({ run, cpuMs: (user + system) / 1_000 } satisfies Reply);
  });
}

export class Runner {
  readonly counts = { simulated: 0, cached: 0, cpuMs: 0 };
  readonly #cache: string;
  readonly #fingerprints = new Map<string, Promise<string>>();
  readonly #idle: ChildProcess[] = [];

  constructor(cache: string) {
    this.#cache = cache;
  }

  /** Each concurrent call uses a process. @throws MissingRelease */
  async run(build: string, given: Case, repeat: number): Promise<Run> {
    const fingerprint = this.#fingerprints.get(build) ?? fingerprintOf(build);
    this.#fingerprints.set(build, fingerprint);
    const name = `${given.cell.replaceAll("/", "_")}-${given.seed}-${given.variant}-${repeat}.json`;
    const path = join(this.#cache, await fingerprint, name);
    if (existsSync(path)) {
      this.counts.cached++;
      return JSON.parse(readFileSync(path, "utf8"));
    }
    const { run, cpuMs } = await this.#simulate({ build, case: given, repeat });
    this.counts.simulated++;
    this.counts.cpuMs += cpuMs;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(`${path}.${process.pid}`, JSON.stringify(run));
    renameSync(`${path}.${process.pid}`, path);
    return run;
  }

  close(): void {
    for (const worker of this.#idle.splice(0)) worker.disconnect();
  }

  #simulate(order: Order): Promise<Reply> {
    const env = { ...process.env, [WORKER_VARIABLE]: "1" };
    const worker = this.#idle.pop() ?? fork(process.argv[1] as string, { env });
    return new Promise((resolve, reject) => {
      const onExit = (): void => reject(new Error(`the process that ran ${JSON.stringify(order)} ended`));
      worker.once("exit", onExit).once("message", (reply: Reply) => {
        this.#idle.push(worker.off("exit", onExit));
        resolve(reply);
      });
      worker.send(order);
    });
  }
}
