/** Three nodes in one process share many groups. Measures how long the groups take to form, and their idle cost. */
import { randomBytes } from "node:crypto";
import { type Case, isChosen, measure, type Plan, type Row } from "./harness.ts";
import type { Host, Hosts, Part } from "./hosts.ts";

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** The name of the peer if there is no other build. Its figures are the targets. */
const TARGET = "the target";
interface Size {
  readonly count: number;
  readonly wanted: { readonly percent: number; readonly seconds: number };
}

const SIZES: readonly Size[] = [
  { count: 1, wanted: { percent: 0.9, seconds: 0.2 } },
  { count: 10, wanted: { percent: 1.5, seconds: 0.5 } },
  { count: 100, wanted: { percent: 5, seconds: 2 } },
  { count: 1_000, wanted: { percent: 50, seconds: 30 } },
];
const FORM_DEADLINE_MS = 55_000;
const SETTLE_MS = 5_000;
const IDLE_MS = 5_000;

/** One side: its process, the groups in it, and the time in which they formed. */
interface Side {
  readonly place: Host;
  readonly groups: Part;
  readonly seconds: number;
}

export async function* idle(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("one-process")) return;
  for (const size of SIZES) {
    if (isChosen(plan, nameOf(size), size.count <= (plan.isQuick ? 1 : 100))) yield* measureSize(plan, hosts, size);
  }
}

async function* measureSize(plan: Plan, hosts: Hosts, size: Size): AsyncGenerator<Row> {
  const ours = await begin(hosts, size);
  const peer = plan.otherBuild === undefined ? undefined : await begin(plan.otherBuild.hosts, size);
  await sleep(SETTLE_MS);
  const { percent, seconds } = size.wanted;
  yield await row(
    plan,
    size,
    { metric: "seconds-to-form", unit: "s", wanted: seconds },
    ours,
    peer,
    (side) => side.seconds,
  );
  yield await row(
    plan,
    size,
    { metric: "processor-percent", unit: "% of a core", wanted: percent },
    ours,
    peer,
    percentOf,
  );
  const heapOf = (side: Side): Promise<number> => side.groups.call<number>("heapMib");
  yield await row(plan, size, { metric: "heap-mib", unit: "MiB" }, ours, peer, heapOf);
  const socketsOf = (side: Side): Promise<number> => side.groups.call<number>("sockets");
  yield await row(plan, size, { metric: "sockets", unit: "ends" }, ours, peer, socketsOf);
  await hosts.stop([ours.place]);
  if (peer !== undefined) await plan.otherBuild?.hosts.stop([peer.place]);
}

async function begin(hosts: Hosts, { count }: Size): Promise<Side> {
  const place = hosts.start();
  const groups = await place.make("groups", "Groups", { secret: randomBytes(24).toString("base64url") });
  const seconds = (await groups.call<number>("form", count, FORM_DEADLINE_MS)) / 1_000;
  return { place, groups, seconds };
}

async function percentOf({ place }: Side): Promise<number> {
  const before = await place.usage();
  const beganMs = performance.now();
  await sleep(IDLE_MS);
  const after = await place.usage();
  return (after.processorUs - before.processorUs) / 10 / (performance.now() - beganMs);
}

interface Metric {
  readonly metric: string;
  readonly unit: string;
  readonly wanted?: number;
}

/** Measures one row. Without another build, the peer's figure is the target, or our own if there is none. */
function row(
  { otherBuild, repeats }: Plan,
  size: Size,
  { metric, unit, wanted }: Metric,
  ours: Side,
  peer: Side | undefined,
  figureOf: (side: Side) => number | Promise<number>,
): Promise<Row> {
  const what: Case = {
    bench: "idle",
    case: nameOf(size),
    metric,
    unit,
    better: "lower",
    peerName: otherBuild?.name ?? TARGET,
    layout: "one-process",
    target: wanted === undefined ? undefined : { ours: wanted },
    ours: async () => figureOf(ours),
    peer: async () => (peer === undefined ? (wanted ?? figureOf(ours)) : figureOf(peer)),
  };
  return measure(what, repeats);
}

function nameOf({ count }: Size): string {
  return `groups-${count}`;
}
