/** Measures three voters in three regions, next to etcd on the same links. The leader is in the first region, and "far" is the third. */
import { type Case, isChosen, measure, type Plan, type Row, rowOf } from "./harness.ts";
import type { Hosts } from "./hosts.ts";
import { ETCD_GO, ifAvailable } from "./peers.ts";
import { etcdInRegions, FAR, mosaikInRegions, NEAR, type RegionSide } from "./region-sides.ts";

const BURST = { count: 500, bytes: 10_000, mbitPerSecond: 20 };
/** The state of a copy is written in this many bursts. */
const COPY = { bursts: 10, mbitPerSecond: 100 };
const PLACES = [
  ["near", NEAR],
  ["far", FAR],
] as const;

type Sides = readonly [ours: RegionSide, peer: RegionSide];
type Common = Pick<Case, "bench" | "better" | "layout" | "peerName">;

export async function* regions(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const { otherBuild } = plan;
  const peer = await (otherBuild === undefined
    ? ifAvailable(plan, ETCD_GO, () => etcdInRegions(hosts))
    : mosaikInRegions(otherBuild.hosts, otherBuild.name));
  if (peer === undefined) return;
  let ours: RegionSide | undefined;
  try {
    ours = await mosaikInRegions(hosts, "mosaik");
    const common = { bench: "regions", better: "lower", layout: "processes", peerName: peer.name } as const;
    // The copy comes first, because etcd would also copy each value that a later case overwrites.
    if (isChosen(plan, "copy")) yield await copy(plan, common, [ours, peer]);
    yield* loneCalls(plan, common, [ours, peer]);
    yield* bursts(plan, common, [ours, peer]);
  } finally {
    await ours?.stop();
    await peer.stop();
  }
}

async function* loneCalls(plan: Plan, common: Common, sides: Sides): AsyncGenerator<Row> {
  const durationMs = plan.isQuick ? 200 : 2_000;
  for (const side of sides) await side.callMs("puts", NEAR, durationMs);
  for (const [name, call] of [
    ["write", "puts"],
    ["read", "gets"],
  ] as const) {
    for (const [place, region] of PLACES) {
      if (!isChosen(plan, `${name}-${place}`)) continue;
      const metric = `one ${name === "read" ? "strong read" : name} of 256 B`;
      const [ours, peer] = bothOf(sides, (side) => side.callMs(call, region, durationMs));
      const what = { ...common, case: `${name}-${place}`, metric, unit: "ms", target: { ratio: 1 }, ours, peer };
      yield await measure(what, plan.repeats);
    }
  }
}

async function* bursts(plan: Plan, common: Common, sides: Sides): AsyncGenerator<Row> {
  const count = burstCount(plan);
  for (const { links } of sides) await links.call("setBandwidth", BURST.mbitPerSecond);
  for (const [place, region] of PLACES) {
    if (!isChosen(plan, `burst-${place}`)) continue;
    const sent = new Map<RegionSide, number[]>(sides.map((side) => [side, []]));
    const [ours, peer] = bothOf(sides, async (side) => {
      await side.links.call("takeBusiestBytes");
      const ms = await side.burstMs(region, { firstKey: 0, count, bytes: BURST.bytes });
      // This write queues behind whatever is still on its way to or from the far region.
      await side.callMs("puts", FAR, 1);
      sent.get(side)?.push((await side.links.call<number>("takeBusiestBytes")) / (count * BURST.bytes));
      return ms;
    });
    const burst = { ...common, case: `burst-${place}` };
    const metric = `${(count * BURST.bytes) / 1e6} MB at ${BURST.mbitPerSecond} Mbit/s`;
    yield await measure({ ...burst, metric, unit: "ms", target: { ratio: 1 }, ours, peer }, plan.repeats);
    const [ourBytes = [], peerBytes = []] = sent.values();
    const bytes = { metric: "bytes on the busiest link, for each byte", unit: "B/B", target: { ours: 1.2 } };
    yield rowOf({ ...burst, ...bytes }, ourBytes, peerBytes);
  }
}

async function copy(plan: Plan, common: Common, sides: Sides): Promise<Row> {
  const count = burstCount(plan);
  for (const side of sides) {
    for (let burst = 0; burst < COPY.bursts; burst++)
      await side.burstMs(NEAR, { firstKey: burst * count, count, bytes: BURST.bytes });
    await side.prepareCopy();
    await side.links.call("setBandwidth", COPY.mbitPerSecond);
  }
  const keys = COPY.bursts * count;
  const linkMs = (keys * BURST.bytes) / (COPY.mbitPerSecond * 125);
  const [ours, peer] = bothOf(sides, (side) => side.copyMs(keys));
  const metric = `${(keys * BURST.bytes) / 1e6} MB to a new member at ${COPY.mbitPerSecond} Mbit/s`;
  return measure(
    { ...common, case: "copy", metric, unit: "ms", target: { ours: 2 * linkMs }, ours, peer },
    plan.repeats,
  );
}

function burstCount({ isQuick }: Plan): number {
  return isQuick ? BURST.count / 10 : BURST.count;
}

function bothOf([ours, peer]: Sides, sample: (side: RegionSide) => Promise<number>): [Case["ours"], Case["peer"]] {
  return [() => sample(ours), () => sample(peer)];
}
