/** Measures what a service sees: single writes at a fixed rate on disk, each timed from when it was due. */
import { setTimeout as sleep } from "node:timers/promises";
import { isChosen, type Plan, type Row, rowOf, WrongResult, warmUpByTime, warmUpMs } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { type KeyedSide, keyedGroup, startPeers } from "./keyed-sides.ts";
import { ETCD, REDIS_REPLICATED } from "./peers.ts";
import { sumOf } from "./processor.ts";

/** With values of 1 KB, the state has 100 MB. */
const KEYS = { full: 100_000, quick: 1_000 } as const;
/** Half of the log between two snapshots. It is written in bulk before a sample, which halves the wait for the next snapshot. */
const SKIPPED_WRITES = 32_000;
const BULK_WRITES = 4_000;
const SNAPSHOT_WAIT_MS_MAX = 120_000;
/** Lets the work of the warm-up end before a quiet service is measured. */
const LEAD_IN_MS = 2_000;
const METRICS = { p50: "ms", p99: "ms", cpu: "us", timers: "timers" } as const;

type Metric = keyof typeof METRICS;
type Stats = Readonly<Record<Metric, number>>;

interface Load {
  readonly case: string;
  readonly perSecond: number;
  readonly durationMs: number;
  /** A group's sample lasts until every member has saved a snapshot, and the servers compact once in the same time. */
  readonly hasSnapshot?: boolean;
  /** So few writes that what happens between them counts. Two groups also compare their timers. */
  readonly isQuiet?: boolean;
  /** Every application process blocks its event loop. */
  readonly block?: { readonly ms: number; readonly everyMs: number };
  /** The floor and the goal of a metric, by peer. */
  readonly targets: Readonly<Record<string, { readonly [metric in Metric]?: readonly [floor: number, goal: number] }>>;
}

const AGAINST_ETCD = { [ETCD]: { p99: [0.5, 1.5], cpu: [1.3, 3] } } as const;
const LOADS: readonly Load[] = [
  // The last write is a whole interval before the end, so each write is charged with one interval.
  { case: "rate-1", perSecond: 1, durationMs: 5_950, isQuiet: true, targets: {} },
  { case: "rate-10", perSecond: 10, durationMs: 1_990, isQuiet: true, targets: {} },
  { case: "rate-200", perSecond: 200, durationMs: 4_000, targets: AGAINST_ETCD },
  {
    case: "busy-host",
    perSecond: 2_000,
    durationMs: 2_000,
    block: { ms: 35, everyMs: 50 },
    targets: { [REDIS_REPLICATED]: { p50: [0.15, 0.5] } },
  },
  { case: "rate-2000", perSecond: 2_000, durationMs: 10_000, hasSnapshot: true, targets: AGAINST_ETCD },
];

interface Side extends KeyedSide {
  /** The name in `--peer`, if it is a server. */
  readonly peer?: string;
  /** The members, if it is a group. */
  readonly members?: readonly Part[];
}

export async function* steady(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const loads = LOADS.filter((load) => isChosen(plan, load.case));
  if (!plan.layouts.includes("processes") || loads.length === 0) return;
  const peers = await peersOf(plan, hosts);
  const sides = [await groupOf(hosts, "mosaik"), ...peers];
  try {
    for (const { clients } of sides)
      await clients.follower.call("prepareSteady", plan.isQuick ? KEYS.quick : KEYS.full);
    await warmUpByTime(sides, warmUpMs(plan), async ({ clients }, ms) => {
      await clients.follower.call("startSteady", 2_000);
      await sleep(ms);
      await clients.follower.call("stopSteady");
    });
    for (const load of loads) yield* compare(load, plan, sides);
  } finally {
    for (const side of sides) await side.close();
    await hosts.stop();
  }
}

async function groupOf(hosts: Hosts, name: string): Promise<Side> {
  const group = await keyedGroup(hosts, "disk", { maxBytes: 2 ** 30 });
  return { ...group, name, members: group.cluster.members };
}

async function peersOf(plan: Plan, hosts: Hosts): Promise<readonly Side[]> {
  const { otherBuild } = plan;
  if (otherBuild !== undefined) return [await groupOf(otherBuild.hosts, otherBuild.name)];
  const peers = await startPeers(plan, hosts, "disk", [ETCD, REDIS_REPLICATED]);
  return [...peers].map(([peer, side]) => ({ ...side, peer }));
}

/** @param sides - ours comes first */
async function* compare(given: Load, plan: Plan, sides: readonly Side[]): AsyncGenerator<Row> {
  const load = plan.isQuick ? { ...given, durationMs: 300, hasSnapshot: false } : given;
  if (load.isQuiet === true && !plan.isQuick) await sleep(LEAD_IN_MS);
  const samples = sides.map((): Stats[] => []);
  if (load.hasSnapshot === true) for (const side of sides) await writeUntilSnapshot(side);
  for (let repeat = 0; repeat < plan.repeats; repeat++) {
    let oursMs: number | undefined;
    for (const [at, side] of sides.entries()) {
      const { tookMs, figures } = await sample(side, load, side.members === undefined ? oursMs : undefined);
      oursMs ??= tookMs;
      samples[at]?.push(figures);
    }
  }
  for (const [at, { name: peerName, peer = "", members }] of sides.entries()) {
    for (const metric of at === 0 ? [] : (Object.keys(METRICS) as Metric[])) {
      if (metric === "timers" && (load.isQuiet !== true || members === undefined)) continue;
      const [ratio, goal] = load.targets[peer]?.[metric] ?? [];
      const target = ratio === undefined ? undefined : { ratio };
      const what = { bench: "steady", case: load.case, metric, unit: METRICS[metric], peerName, target, goal };
      const statsOf = (side: number): number[] => samples[side]?.map((stats) => stats[metric]) ?? [];
      yield rowOf({ ...what, better: "lower", layout: "processes" }, statsOf(0), statsOf(at));
    }
  }
}

async function sample(
  side: Side,
  load: Load,
  durationMs = load.durationMs,
): Promise<{ readonly tookMs: number; readonly figures: Stats }> {
  const { clients, members, meter } = side;
  const { follower: writer } = clients;
  const applications = members ?? [writer];
  const awaitsSnapshot = load.hasSnapshot === true && members !== undefined;
  if (awaitsSnapshot) await writer.call("writeInBulk", SKIPPED_WRITES);
  // Lets the work of the previous sample, or of the bulk writes, end first.
  await sleep(load.hasSnapshot === true ? 500 : 100);
  const hasSaved = awaitsSnapshot ? await watchSnapshots(members) : undefined;
  for (const application of applications) await application.call("block", load.block);
  const timersBefore = await timersOf(side);
  const before = await meter();
  const startMs = performance.now();
  await writer.call("startSteady", load.perSecond);
  const compaction = load.hasSnapshot === true && !awaitsSnapshot;
  await Promise.all([sleep(durationMs), compaction && sleep(durationMs / 3).then(() => writer.call("compact"))]);
  while ((await hasSaved?.()) === false) await sleep(500);
  const tookMs = performance.now() - startMs;
  const { p50, p99 } = await writer.call<Pick<Stats, "p50" | "p99">>("stopSteady");
  const after = await meter();
  const writes = after.operations - before.operations;
  const timers = ((await timersOf(side)) - timersBefore) / writes;
  for (const application of applications) await application.call("block");
  const cpu = ((after.processorUs ?? Number.NaN) - (before.processorUs ?? 0)) / writes;
  return { tookMs, figures: { p50, p99, cpu, timers } };
}

/** The timers that the members of a group have started so far. 0 for a server. */
async function timersOf({ members = [] }: Side): Promise<number> {
  const counts = await Promise.all(members.map((member) => member.call<number>("timersStarted")));
  if (counts.includes(0)) throw new WrongResult("a member loaded mosaik before its timers could be counted");
  return sumOf(counts);
}

/** Brings a group to the start of its snapshot cycle, where each sample leaves it too. */
async function writeUntilSnapshot({ members, clients }: Side): Promise<void> {
  if (members === undefined) return;
  const hasSaved = await watchSnapshots(members);
  while (!(await hasSaved())) await clients.follower.call("writeInBulk", BULK_WRITES).then(() => sleep(250));
}

/** @returns a check whether every member has saved a snapshot of a state later than the present one. It throws `WrongResult` if that takes too long */
export async function watchSnapshots(members: readonly Part[]): Promise<() => Promise<boolean>> {
  const logs = () => Promise.all(members.map((one) => one.call<{ applied: number; snapshotIndex: number }>("log")));
  const applied = Math.max(...(await logs()).map((log) => log.applied));
  const endMs = performance.now() + SNAPSHOT_WAIT_MS_MAX;
  return async () => {
    if (performance.now() > endMs) throw new WrongResult(`a member saved no snapshot in ${SNAPSHOT_WAIT_MS_MAX} ms`);
    return (await logs()).every(({ snapshotIndex }) => snapshotIndex > applied);
  };
}
