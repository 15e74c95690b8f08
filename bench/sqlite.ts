/** A database of three members on disk, compared with PostgreSQL and two replicas, or with another build. The workloads are in `nodes/sql.mjs`. */
import { startDatabase } from "./database-cluster.ts";
import {
  type Case,
  caseName,
  isChosen,
  loneCounts,
  type Meter,
  measure,
  type Plan,
  type Row,
  UNTIMED_MS,
  WARMTHS,
  type Warmth,
  WrongResult,
  warmUpByCount,
} from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { ifAvailable, POSTGRES } from "./peers.ts";
import { startPostgres } from "./postgres.ts";
import { meterOf } from "./processor.ts";
import { sqliteApp } from "./sqlite-app.ts";

interface Workload {
  readonly case: string;
  readonly metric: string;
  readonly operation: "insert" | "read" | "weakRead" | "mixed" | "transfer" | "repeatableTransfer" | "importRows";
  readonly inFlight: number;
  /** One short call at a time, which is measured both cold and warm. */
  readonly isLone?: true;
  /** The number of calls before the first sample, if not `WARM_UP_PER_CALLER` for each in flight. */
  readonly warmUp?: number;
  /** The ratio to reach. */
  readonly target?: number;
}

/** Concurrent calls share batches, so the code that runs once for each batch needs more calls to get warm. */
const WARM_UP_PER_CALLER = 1_000;

const WORKLOADS: readonly Workload[] = [
  { case: "insert-1", metric: "inserts", operation: "insert", inFlight: 1, isLone: true, target: 0.7 },
  { case: "insert-64", metric: "inserts", operation: "insert", inFlight: 64, target: 2 },
  { case: "read-1", metric: "strong reads by key", operation: "read", inFlight: 1, isLone: true },
  { case: "read-64", metric: "strong reads by key", operation: "read", inFlight: 64, target: 3 },
  { case: "weak-read-64", metric: "weak reads by key", operation: "weakRead", inFlight: 64, target: 6 },
  { case: "transaction-16", metric: "transactions of four statements", operation: "transfer", inFlight: 16 },
  { case: "optimistic-16", metric: "optimistic transactions", operation: "repeatableTransfer", inFlight: 16 },
  { case: "mixed-16", metric: "90% strong reads and 10% inserts", operation: "mixed", inFlight: 16 },
  {
    case: "transaction-1000",
    metric: "transactions of 1,000 inserts",
    operation: "importRows",
    inFlight: 1,
    warmUp: 16,
  },
];

/** A database, and the process that calls it. */
interface Side {
  readonly name: string;
  readonly client: Part;
  readonly meter: Meter;
  stop(): Promise<void>;
}

export async function* sqlite(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  yield* plainStatements(plan, hosts);
  yield* sqliteApp(plan, hosts);
}

async function* plainStatements(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  // The cold cases come first, while the processes are new.
  const cases = WARMTHS.flatMap((warmth) =>
    WORKLOADS.filter((one) => (warmth === "warm" || one.isLone) && isChosen(plan, caseName(one.case, warmth))).map(
      (workload) => ({ workload, warmth }),
    ),
  );
  if (cases.length === 0) return;
  const { otherBuild } = plan;
  const peer =
    otherBuild === undefined
      ? await ifAvailable(plan, POSTGRES, () => startPostgres(hosts))
      : await startMembers(otherBuild.hosts, otherBuild.name);
  if (peer === undefined) return;
  let ours: Side | undefined;
  try {
    ours = await startMembers(hosts, "mosaik");
    for (const { client } of [ours, peer]) await client.call("fill");
    for (const { workload, warmth } of cases) yield await compare(plan, workload, warmth, ours, peer);
    for (const { client } of [ours, peer])
      if (!(await client.call<boolean>("isCorrect"))) throw new WrongResult("rows or money were lost or invented");
  } finally {
    await Promise.allSettled([ours?.stop(), peer.stop()]);
  }
}

async function startMembers(hosts: Hosts, name: string): Promise<Side> {
  const { members, leader, stop } = await startDatabase(hosts, { module: "sqlite", part: "DatabaseMember" });
  return { name, client: leader, meter: meterOf(members), stop };
}

async function compare(plan: Plan, workload: Workload, warmth: Warmth, ours: Side, peer: Side): Promise<Row> {
  const { operation, inFlight, isLone, target, metric } = workload;
  const counts = loneCounts(plan, warmth);
  const counted = (countMax: number) => ({ inFlight, durationMs: UNTIMED_MS, countMax });
  // This also opens PostgreSQL's connections, and prepares its statements on each.
  if (isLone) {
    // Lone calls alternate as their samples do. A side that was idle during the other one's whole warm-up was a quarter slower.
    for (let round = 0; round < counts.warmUp / counts.sample; round++)
      for (const { client } of [ours, peer])
        await client.call("rate", operation, counted(Math.min(counts.warmUp, counts.sample)));
  } else {
    const count = plan.isQuick ? inFlight : (workload.warmUp ?? WARM_UP_PER_CALLER * inFlight);
    await warmUpByCount([ours, peer], count, ({ client }, step) => client.call("rate", operation, counted(step)));
  }
  const shape = isLone ? counted(counts.sample) : { inFlight, durationMs: plan.isQuick ? 300 : 1_500 };
  const hasTarget = target !== undefined && warmth === "warm" && plan.otherBuild === undefined;
  const what: Case = {
    bench: "sqlite",
    case: caseName(workload.case, warmth),
    metric,
    unit: "1/s",
    better: "higher",
    layout: "processes",
    peerName: peer.name,
    target: hasTarget ? { ratio: target } : undefined,
    meters: { ours: ours.meter, peer: peer.meter },
    ours: () => ours.client.call("rate", operation, shape),
    peer: () => peer.client.call("rate", operation, shape),
  };
  return measure(what, plan.repeats);
}
