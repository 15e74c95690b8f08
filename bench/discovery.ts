/** Starts many nodes in one process from one bootstrap address. Measures the time to full discovery, and idle CPU time. */
import { randomBytes } from "node:crypto";
import { type Case, isChosen, measure, type Plan, type Row, WrongResult } from "./harness.ts";
import type { Host, Hosts, Part } from "./hosts.ts";
import { meterOf } from "./processor.ts";

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** The name of the peer if there is no other build. Its figures are the targets. */
const TARGET = "the target";
const SIZES = [
  { count: 10, targetMs: 200 },
  { count: 30, targetMs: 600 },
  { count: 100, targetMs: 3_000 },
  { count: 300, targetMs: 15_000 },
] as const;
/** The code is warm after a sample of these sizes. Larger ones warm it themselves. */
const WARM_UP_MAX = 30;
const IDLE = { count: 300, targetPercent: 15 } as const;
const IDLE_CASE = `idle-${IDLE.count}`;
/** A network that has not formed within this time counts as one that never does. */
const DEADLINE_MS = 45_000;
/** Links settle 40 to 50 s after the network has formed. */
const SETTLE_MS = 90_000;
const IDLE_MS = 10_000;

interface Formed {
  readonly tookMs: number;
  /** The number of nodes that know all others. */
  readonly complete: number;
}

export async function* discovery(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("one-process")) return;
  for (const { count, targetMs } of SIZES) {
    const name = `nodes-${count}`;
    if (isChosen(plan, name, !(plan.isQuick && count > 30))) {
      yield* formation(plan, hosts, { name, count, targetMs });
    }
  }
  if (isChosen(plan, IDLE_CASE, !plan.isQuick)) yield await idle(plan, hosts);
}

async function* formation(
  plan: Plan,
  hosts: Hosts,
  { name, count, targetMs }: { readonly name: string; readonly count: number; readonly targetMs: number },
): AsyncGenerator<Row> {
  const { otherBuild } = plan;
  const place = hosts.start();
  const otherPlace = otherBuild?.hosts.start();
  let isPeerReported = false;
  const what: Case = {
    ...rowBase(plan),
    case: name,
    metric: "first node made, to all know all",
    unit: "ms",
    target: { ours: targetMs },
    meters: { ours: meterOf([{ host: place }]), peer: otherPlace && meterOf([{ host: otherPlace }]) },
    ours: async () => {
      const crowd = await makeCrowd(place);
      const formed = await form(crowd, count);
      await crowd.call("close");
      if (formed.complete < count) throw new WrongResult(sentence(name, formed, count));
      return formed.tookMs;
    },
    peer: async () => {
      if (otherPlace === undefined) return targetMs;
      const crowd = await makeCrowd(otherPlace);
      const formed = await form(crowd, count);
      await crowd.call("close");
      if (formed.complete < count && !isPeerReported) {
        isPeerReported = true;
        plan.leaveOut(`the peer's time. ${sentence(name, formed, count)}`);
      }
      return formed.tookMs;
    },
  };
  if (!plan.isQuick && count <= WARM_UP_MAX) {
    await what.ours();
    await what.peer();
  }
  yield await measure(what, plan.repeats);
  await hosts.stop([place]);
  if (otherPlace !== undefined) await otherBuild?.hosts.stop([otherPlace]);
}

/** Makes one network on each side, and measures it repeatedly while it does nothing. */
async function idle(plan: Plan, hosts: Hosts): Promise<Row> {
  const { count, targetPercent } = IDLE;
  const sides = plan.otherBuild === undefined ? [hosts] : [hosts, plan.otherBuild.hosts];
  const places = sides.map((side) => side.start());
  for (const place of places) {
    const formed = await form(await makeCrowd(place), count);
    // A peer that never forms is measured all the same.
    if (place === places[0] && formed.complete < count) throw new WrongResult(sentence(IDLE_CASE, formed, count));
  }
  await sleep(SETTLE_MS);
  const percentOf = async (place: Host | undefined): Promise<number> => {
    if (place === undefined) return targetPercent;
    const before = await place.usage();
    const beganMs = performance.now();
    await sleep(IDLE_MS);
    const after = await place.usage();
    return (after.processorUs - before.processorUs) / 10 / (performance.now() - beganMs);
  };
  const what: Case = {
    ...rowBase(plan),
    case: IDLE_CASE,
    metric: "processor of all nodes, while nothing happens",
    unit: "% of a core",
    target: { ours: targetPercent },
    ours: () => percentOf(places[0]),
    peer: () => percentOf(places[1]),
  };
  const row = await measure(what, plan.repeats);
  await Promise.all(sides.map((side, index) => side.stop(places.slice(index, index + 1))));
  return row;
}

function rowBase({ otherBuild }: Plan) {
  return {
    bench: "discovery",
    better: "lower",
    peerName: otherBuild?.name ?? TARGET,
    layout: "one-process",
  } as const;
}

function makeCrowd(place: Host): Promise<Part> {
  return place.make("crowd", "Crowd", { secret: randomBytes(24).toString("base64url") });
}

function form(crowd: Part, count: number): Promise<Formed> {
  return crowd.call<Formed>("form", count, DEADLINE_MS);
}

function sentence(name: string, { complete }: Formed, count: number): string {
  return `${name}: after ${DEADLINE_MS / 1_000} s only ${complete} of ${count} nodes know all others`;
}
