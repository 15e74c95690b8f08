/** Compares job queues with BullMQ or a different build, in memory and on disk. */
import { type Case, isChosen, measure, type Plan, type Row, warmUpMs } from "./harness.ts";
import type { Hosts } from "./hosts.ts";
import { backlog } from "./job-backlog.ts";
import { type JobSide, startBullmq, startJobGroup } from "./job-sides.ts";
import { BULLMQ, ifAvailable } from "./peers.ts";
import type { Persistence } from "./redis.ts";

export const MAX_BYTES = 128 * 2 ** 20;
/** About as many done jobs as mosaik keeps, which is 1/16 of `MAX_BYTES`. */
export const KEPT_JOBS = 20_000;
/** A sample's jobs must fit into three quarters of `MAX_BYTES`, next to the kept ones. */
const SAMPLE_JOBS_MAX = 150_000;
const SAMPLE_MS = 600;
const DRAIN_CONCURRENCY = 100;

/** Measures so many jobs, and leaves the queue empty. `perSecond` sizes the next sample. */
type JobSample = (side: JobSide, count: number) => Promise<{ figure: number; perSecond: number }>;

interface JobCase {
  readonly name: string;
  readonly metric: string;
  readonly unit: "1/s" | "us";
  /** A sample's size is a multiple of this, so that it consists of whole batches. */
  readonly step: number;
  readonly sample: JobSample;
  readonly ratios?: Readonly<Record<Persistence, readonly [floor: number, goal: number]>>;
}

const adding =
  (method: "addSingly" | "addInBulk", inFlight?: number): JobSample =>
  async (side, count) => {
    const perSecond = await side.timed(() => side.add(method, count, inFlight));
    await side.check();
    await side.work(count, DRAIN_CONCURRENCY);
    return { figure: perSecond, perSecond };
  };

const add = (inFlight: number): JobCase => ({
  name: `add-${inFlight}`,
  metric: `add, ${inFlight} in flight`,
  unit: "1/s",
  step: 5 * inFlight,
  sample: adding("addSingly", inFlight),
});

const work = (concurrency: number): JobCase => ({
  name: `work-${concurrency}`,
  metric: `work, concurrency ${concurrency}`,
  unit: "1/s",
  step: 5 * concurrency,
  async sample(side, count) {
    const untimed = 2 * concurrency;
    await side.fill(count + 2 * untimed);
    const { perSecond } = await side.timed(() => side.work(count + 2 * untimed, concurrency, untimed));
    return { figure: perSecond, perSecond };
  },
});

const BULK: JobCase = {
  name: "add-bulk",
  metric: "add in bulk",
  unit: "1/s",
  step: 1_000,
  sample: adding("addInBulk"),
};

const LATENCY: JobCase = {
  name: "latency",
  metric: "from add to the handler, p50",
  unit: "us",
  step: 10,
  async sample(side, count) {
    const beganMs = performance.now();
    const { delayUs } = await side.timed(() => side.work(count, 10, 0, () => side.add("trickle", count)));
    return { figure: delayUs, perSecond: (count / (performance.now() - beganMs)) * 1_000 };
  },
};

const CASES: readonly JobCase[] = [
  add(1),
  add(100),
  { ...BULK, ratios: { memory: [4, 8], disk: [4, 7] } },
  { ...work(1), ratios: { memory: [0.25, 0.5], disk: [0.35, 0.7] } },
  { ...work(10), ratios: { memory: [1, 2], disk: [0.8, 1.5] } },
  { ...work(100), ratios: { memory: [4, 10], disk: [2.5, 5] } },
  { ...LATENCY, ratios: { memory: [0.4, 1], disk: [0.4, 1] } },
];

export async function* jobs(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  for (const persistence of ["memory", "disk"] as const) yield* compare(plan, hosts, persistence);
  if (isChosen(plan, "backlog", plan.peers === undefined && plan.otherBuild === undefined)) yield* backlog(plan, hosts);
}

async function* compare(plan: Plan, hosts: Hosts, persistence: Persistence): AsyncGenerator<Row> {
  const suffix = persistence === "disk" ? "-durable" : "";
  const cases = CASES.filter(({ name }) => isChosen(plan, name + suffix));
  if (cases.length === 0) return;
  const { otherBuild } = plan;
  const peer =
    otherBuild === undefined
      ? await ifAvailable(plan, BULLMQ, () => startBullmq(hosts, persistence, KEPT_JOBS))
      : await startJobGroup(otherBuild.hosts, persistence, MAX_BYTES);
  if (peer === undefined) return;
  let group: JobSide | undefined;
  try {
    group = await startJobGroup(hosts, persistence, MAX_BYTES);
    await warmUp([group, peer], plan);
    const sampleMs = plan.isQuick ? 100 : SAMPLE_MS;
    for (const one of cases) {
      const [floor, goal] = (otherBuild === undefined ? one.ratios?.[persistence] : undefined) ?? [];
      const what: Case = {
        bench: "jobs",
        case: one.name + suffix,
        metric: one.metric,
        unit: one.unit,
        better: one.unit === "us" ? "lower" : "higher",
        peerName: otherBuild?.name ?? peer.processes.name,
        layout: "processes",
        target: floor === undefined ? undefined : { ratio: floor },
        goal,
        meters: { ours: group.meter, peer: peer.meter },
        ours: await samplerOf(group, one, sampleMs),
        peer: await samplerOf(peer, one, sampleMs),
      };
      yield await measure(what, plan.repeats);
    }
  } finally {
    await peer.processes.close();
    await group?.processes.close();
    await Promise.all([hosts.stop(), otherBuild?.hosts.stop()]);
  }
}

/** Runs every path with many jobs in flight, on one side after the other. */
async function warmUp(sides: readonly JobSide[], plan: Plan): Promise<void> {
  const count = plan.isQuick ? 200 : 2_000;
  for (const endMs = performance.now() + sides.length * warmUpMs(plan); performance.now() < endMs; ) {
    for (const side of sides) {
      await side.add("addSingly", count, 64);
      await side.work(count, 10);
      await side.fill(2 * count);
      await side.work(2 * count, 100);
    }
  }
}

/** Works off a backlog at concurrency 1. @returns the microseconds per job */
export async function timeLoneJobs(side: JobSide, count: number): Promise<number> {
  const { perSecond } = await work(1).sample(side, count);
  await side.check();
  return 1_000_000 / perSecond;
}

/** Returns a function that takes one sample, sized by the rate of the previous one. Two short samples are discarded first. */
async function samplerOf(side: JobSide, { step, sample }: JobCase, sampleMs: number): Promise<() => Promise<number>> {
  let perSecond = 0;
  const take = async (durationMs: number): Promise<number> => {
    const count = Math.min(SAMPLE_JOBS_MAX, (perSecond * durationMs) / 1_000);
    const taken = await sample(side, Math.max(1, Math.round(count / step)) * step);
    await side.check();
    perSecond = taken.perSecond;
    return taken.figure;
  };
  await take(0);
  await take(Math.min(sampleMs, SAMPLE_MS) / 2);
  return () => take(sampleMs);
}
