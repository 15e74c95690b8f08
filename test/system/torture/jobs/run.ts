import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SeededRandom } from "../../../../src/env/index.ts";
import { Cluster } from "../cluster.ts";
import type { NodeProcess } from "../node-process.ts";
import { SETTLE_MS } from "../storm.ts";
import { onGround, type TortureOptions } from "../torture.ts";
import { judgeJobs } from "./checker.ts";
import type { JobProgress } from "./protocol.ts";

const BATCH = 500;
/** The producer stays this far ahead of the workers, so that kills hit adds as well as a backlog. */
const BACKLOG_MAX = 20_000;
/** Spread evenly over the jobs. */
const KILLS = [
  "kill-worker",
  "kill-leader",
  "kill-worker",
  "kill-leader",
  "kill-worker",
  "kill-leader",
  "kill-all",
  "kill-worker",
  "kill-leader",
  "kill-worker",
  "kill-leader",
] as const;
/** The run has stalled if no job finishes for this long. */
const STALL_MS = 120_000;

export type JobsOptions = Pick<TortureOptions, "seed" | "tell"> & { readonly count: number };
type Report = JobProgress & { readonly member: NodeProcess };

/** Runs `count` jobs on all members, while workers and leaders are killed. */
export function tortureJobs(options: JobsOptions): Promise<ReturnType<typeof judgeJobs>> {
  return onGround(options, false, async ({ folder, dataFolders }, script) => {
    const startsFile = join(folder, "job-starts.txt");
    const secret = `torture of seed ${options.seed}`;
    const cluster = await Cluster.start({ script: script("member"), folder, dataFolders, secret, startsFile });
    try {
      if (!(await cluster.settled(SETTLE_MS))) throw new Error("the cluster does not form");
      const run = new JobsRun(cluster, options);
      await Promise.all([run.produce(), run.supervise()]);
      const { added: count, faults, stalls } = run;
      const finishes = await Promise.all(cluster.members.map((member) => member.ask({ ask: "job-finishes", count })));
      const starts = readFileSync(startsFile, "utf8").split("\n").slice(0, -1).map(Number);
      await cluster.stop();
      const crashes = cluster.members.flatMap((member) => member.crashes);
      return judgeJobs({ count, starts, finishes, faults, crashes, stalls });
    } finally {
      await cluster.end();
    }
  });
}

class JobsRun {
  readonly faults = { "kill-leader": 0, "kill-worker": 0, "kill-all": 0 };
  readonly stalls: string[] = [];
  added = 0;
  readonly #cluster: Cluster;
  readonly #options: JobsOptions;
  readonly #random: SeededRandom;
  #finished = 0;

  constructor(cluster: Cluster, options: JobsOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#random = new SeededRandom(options.seed, "jobs");
  }

  /** Sends each batch to random members, until one acknowledges it. */
  async produce(): Promise<void> {
    const { count, seed } = this.#options;
    const random = new SeededRandom(seed, "producer");
    while (this.added < count && this.stalls.length === 0) {
      const batch = { ask: "add-jobs", from: this.added, to: Math.min(count, this.added + BATCH) } as const;
      const hasRoom = this.added - this.#finished < BACKLOG_MAX;
      const isAdded =
        hasRoom &&
        (await random
          .pick(this.#cluster.members)
          .ask(batch)
          .catch(() => false)) === null;
      if (isAdded) this.added = batch.to;
      else await sleep(50);
    }
  }

  /** Kills members as the jobs finish, until all have. */
  async supervise(): Promise<void> {
    const { count } = this.#options;
    let [kills, progressMs] = [0, performance.now()];
    while (performance.now() - progressMs < STALL_MS) {
      await sleep(100);
      await this.#cluster.startAll();
      const reports = await this.#reports();
      const finished = Math.max(this.#finished, ...reports.map((report) => report.finished));
      if (finished > this.#finished) progressMs = performance.now();
      this.#finished = finished;
      const isWhole = reports.length === this.#cluster.members.length;
      const isDrained = isWhole && reports.every((report) => report.open === 0 && report.finished === finished);
      if (isDrained && finished >= count && this.added === count) return;
      const kind = KILLS[kills];
      const isDue = kind !== undefined && finished >= ((kills + 1) * count) / (KILLS.length + 2);
      if (isDue && (await this.#kill(kind, reports))) kills++;
    }
    this.stalls.push(
      `no job has finished for ${STALL_MS} ms: ${this.#finished} of ${count} have, and ${this.added} were added`,
    );
  }

  /** Members that are down or not yet online are left out. */
  async #reports(): Promise<readonly Report[]> {
    const asked = this.#cluster.members.map(async (member) => ({
      ...(await member.ask({ ask: "job-progress" })),
      member,
    }));
    return (await Promise.allSettled(asked)).flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  }

  /** @returns false if there is no such victim now */
  async #kill(kind: (typeof KILLS)[number], reports: readonly Report[]): Promise<boolean> {
    const suitable = reports.filter(({ isLeader, running }) =>
      kind === "kill-leader" ? isLeader : !isLeader && running > 0,
    );
    if (suitable.length === 0) return false;
    const victims = kind === "kill-all" ? this.#cluster.members : [this.#random.pick(suitable).member];
    await Promise.all(victims.map((member) => member.kill()));
    this.faults[kind]++;
    const news = { type: "fault", fault: kind, members: victims.map(({ number }) => number), finished: this.#finished };
    this.#options.tell(news);
    await sleep(this.#random.between(100, 2_000));
    return true;
  }
}
