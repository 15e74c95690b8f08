/** A stream between two processes through a relay in a third, compared with a direct stream. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Case, isChosen, measure, type Plan, type Row, rowOf, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { MESSAGE_BYTES } from "./peers.ts";
import { meterOf } from "./processor.ts";
import { type Ends, LARGE_BYTES, MB, rateOf, warmUp } from "./streams.ts";

export const DIRECT = "direct";
/** Nothing listens on this port, so a node that advertises it can be reached only through its relay. */
const UNREACHABLE = "127.0.0.1:1";
const COMMON = { bench: "relay", layout: "processes", peerName: DIRECT } as const;

/** A producer, a consumer, and a relay that both know. */
interface Side extends Ends {
  readonly relay: Part;
}

interface Sides {
  readonly relayed: Side;
  readonly direct: Side;
}

export async function* relay(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const sides = { relayed: await start(hosts, { advertise: UNREACHABLE }), direct: await start(hosts, {}) };
  for (const [name, prepare] of [
    ["throughput-64KiB", throughput],
    ["latency", latency],
  ] as const) {
    if (!isChosen(plan, name)) continue;
    const row = await prepare(sides, name, plan);
    await warmUp(row);
    await checkPaths(sides);
    yield await measure(row, plan.repeats);
  }
  if (isChosen(plan, "stalled-reader")) yield await stalledReader(sides, "stalled-reader", plan);
}

async function start(hosts: Hosts, options: object): Promise<Side> {
  const make = (): Promise<Part> => hosts.start().make("stream", "StreamEnd");
  const [relay, near, far] = await Promise.all([make(), make(), make()]);
  const address = await relay.call<string>("create", { relay: true });
  for (const end of [near, far]) await end.call("create", { ...options, bootstrap: address });
  return { relay, near, far };
}

async function checkPaths({ relayed, direct }: Sides): Promise<void> {
  if ((await relayed.far.call<number>("relayedLinks")) === 0) throw new WrongResult("the relayed stream is direct");
  if ((await direct.far.call<number>("relayedLinks")) > 0) throw new WrongResult("the direct stream is relayed");
}

function caseOf({ relayed, direct }: Sides, sample: (side: Side) => Promise<number>) {
  const meter = ({ near, far, relay }: Side) => meterOf([near, far, relay]);
  const meters = { ours: meter(relayed), peer: meter(direct) };
  return { ...COMMON, meters, ours: () => sample(relayed), peer: () => sample(direct) };
}

async function throughput(sides: Sides, name: string, { isQuick }: Plan): Promise<Case> {
  for (const { near, far } of [sides.relayed, sides.direct]) {
    await far.call("consume", name, 1);
    await near.call("produce", name, 1);
  }
  const shape = { bytes: LARGE_BYTES, count: isQuick ? 80 : 2_400, consumers: 1 };
  const row = caseOf(sides, async (side) => ((await rateOf(side, name, shape)) * LARGE_BYTES) / MB);
  return { ...row, case: name, metric: "bytes", unit: "MB/s", better: "higher", target: { ratio: 0.6 } };
}

async function latency(sides: Sides, name: string, { isQuick }: Plan): Promise<Case> {
  for (const { far } of [sides.relayed, sides.direct]) await far.call("echo");
  const shape = { bytes: MESSAGE_BYTES, durationMs: isQuick ? 200 : 1_000 };
  const row = caseOf(sides, ({ near }) => near.call("halfPingPong", shape));
  return { ...row, case: name, metric: "one way, p50", unit: "us", better: "lower", target: undefined };
}

/** The relay's memory while a producer has 256 MiB for a consumer that does not read, compared with a relay that carries nothing. */
async function stalledReader({ relayed, direct }: Sides, name: string, { isQuick, repeats }: Plan): Promise<Row> {
  await relayed.far.call("stall", name);
  await relayed.near.call("produce", name, 1);
  const shape = { bytes: LARGE_BYTES, count: 4_096, consumers: 1 };
  const rate = relayed.near.call("send", name, shape);
  const [ours, peer]: [number[], number[]] = [[], []];
  for (let i = 0; i < repeats; i++) {
    if ((await Promise.race([rate, sleep(isQuick ? 500 : 2_000)])) !== undefined) {
      throw new WrongResult("the producer did not wait for the stalled consumer");
    }
    ours.push(await relayed.relay.call("memoryMiB"));
    peer.push(await direct.relay.call("memoryMiB"));
  }
  await relayed.far.call("resume");
  await Promise.all([rate, relayed.far.call("received", shape.count)]);
  const row = { ...COMMON, case: name, metric: "the relay's heap and buffers, peak", unit: "MiB" };
  const peak = (samples: readonly number[]): number[] => samples.map(() => Math.max(...samples));
  return rowOf({ ...row, better: "lower", target: undefined }, peak(ours), peak(peer));
}
