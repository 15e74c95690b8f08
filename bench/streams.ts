/** Streams between two processes, compared with a NATS server and its npm client, and with `node:tls` alone. */
import { type Case, isChosen, type Meter, measure, type Plan, type Row, type Target, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { type Nats, startNats } from "./nats.ts";
import { ifAvailable, isWanted, MESSAGE_BYTES, NATS, RAW_TLS, type RawPair, rawPair, rawPingPong } from "./peers.ts";
import { meterOf } from "./processor.ts";

export const LARGE_BYTES = 64 * 1024;
export const MB = 1_000_000;
/** The number of runs on each side before those that count. */
const WARM_UPS = 4;
/** The target for one way, compared with the round trip of the peer. */
const LATENCY_RATIO = 1 / 0.65;

/** A process that produces, and one that consumes. */
export interface Ends {
  readonly near: Part;
  readonly far: Part;
  readonly servers?: Nats["servers"];
}

interface Sides {
  readonly ours: Ends;
  /** The ends of the other build. */
  readonly other: (Ends & { readonly name: string }) | undefined;
  readonly nats: Nats | undefined;
  readonly raw: RawPair | undefined;
}

interface Shape {
  readonly bytes: number;
  readonly count: number;
  readonly consumers: number;
}

export async function* streams(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const sides = await start(plan, hosts);
  try {
    for (const { name, prepare, rows } of [latency(sides, plan), ...throughputs(sides, plan)]) {
      if (!isChosen(plan, name)) continue;
      await prepare();
      for (const row of rows) {
        await warmUp(row);
        yield await measure(row, plan.repeats);
      }
    }
  } finally {
    await sides.nats?.stop();
  }
}

/** Warms up both sides, so that figures are those of a service that has run for a while, and not those of the engine's compiler. */
export async function warmUp({ ours, peer }: Case): Promise<void> {
  for (let i = 0; i < WARM_UPS; i++) {
    await ours();
    await peer();
  }
}

async function start(plan: Plan, hosts: Hosts): Promise<Sides> {
  const { otherBuild } = plan;
  const ours = await endsOf(hosts);
  if (otherBuild !== undefined) {
    return {
      ours,
      other: { ...(await endsOf(otherBuild.hosts)), name: otherBuild.name },
      nats: undefined,
      raw: undefined,
    };
  }
  const nats = await ifAvailable(plan, NATS, () => startNats(hosts));
  const raw = isWanted(plan, RAW_TLS) ? await rawPair(hosts, "processes") : undefined;
  return { ours, other: undefined, nats, raw };
}

async function endsOf(hosts: Hosts): Promise<Ends> {
  const near = await hosts.start().make("stream", "StreamEnd");
  const far = await hosts.start().make("stream", "StreamEnd");
  await far.call("create", { bootstrap: await near.call<string>("create") });
  return { near, far };
}

function metersOf(ours: Ends, peer: Ends | RawPair): NonNullable<Case["meters"]> {
  const meter = ({ near, far, servers }: Ends): Meter => meterOf([near, far], servers);
  return { ours: meter(ours), peer: "meter" in peer ? peer.meter : meter(peer) };
}

/** The rows of one case. `prepare` connects both sides first. */
interface Group {
  readonly name: string;
  prepare(): Promise<void>;
  readonly rows: readonly Case[];
}

function latency({ ours, other, nats, raw }: Sides, { isQuick }: Plan): Group {
  const shape = { bytes: MESSAGE_BYTES, durationMs: isQuick ? 200 : 1_000 };
  const oneWay = ({ near }: Ends): Promise<number> => near.call("halfPingPong", shape);
  const name = "latency";
  const common = { bench: "streams", case: name, unit: "us", better: "lower", layout: "processes" } as const;
  const row = { ...common, metric: "one way, p50", ours: () => oneWay(ours) };
  const rows: Case[] = [];
  for (const peer of [other, nats]) {
    if (peer === undefined) continue;
    const target = peer === nats ? { ratio: 2 } : undefined;
    rows.push({ ...row, peerName: peer.name, target, meters: metersOf(ours, peer), peer: () => oneWay(peer) });
  }
  if (raw !== undefined) {
    const peer = (): Promise<number> => rawPingPong(raw, shape.durationMs);
    rows.push({
      ...row,
      peerName: `${RAW_TLS} ping-pong`,
      target: { ratio: LATENCY_RATIO },
      meters: metersOf(ours, raw),
      peer,
    });
  }
  const prepare = async (): Promise<void> => {
    for (const ends of [ours, other, nats]) await ends?.far.call("echo");
  };
  return { name, prepare, rows };
}

function throughputs(sides: Sides, plan: Plan): Group[] {
  const times = plan.isQuick ? 0.1 : 1;
  const fanOut = (consumers: number): Group => {
    const shape = { bytes: MESSAGE_BYTES, count: (800_000 * times) / (consumers + 3), consumers };
    return throughput(sides, `fan-out-${consumers}`, { ...shape, count: Math.round(shape.count) }, undefined);
  };
  return [
    throughput(
      sides,
      "throughput-100B",
      { bytes: MESSAGE_BYTES, count: 400_000 * times, consumers: 1 },
      { ratio: 4 },
      { ours: 1_500_000 },
    ),
    // These are fewer bytes than a NATS server keeps for a consumer (64 MB) before it cuts the consumer off.
    throughput(sides, "throughput-64KiB", { bytes: LARGE_BYTES, count: 800 * times, consumers: 1 }, { ratio: 1.5 }),
    ...[1, 10, 50].map(fanOut),
  ];
}

function throughput(
  { ours, other, nats, raw }: Sides,
  name: string,
  shape: Shape,
  natsTarget: Target | undefined,
  rawTarget?: Target,
): Group {
  const { bytes, count, consumers } = shape;
  const isLarge = bytes === LARGE_BYTES;
  const figure = (perSecond: number): number => (isLarge ? (perSecond * bytes) / MB : perSecond);
  const common = { bench: "streams", case: name, better: "higher", layout: "processes" } as const;
  const unit = isLarge ? "MB/s" : "1/s";
  const metric = isLarge ? "bytes" : consumers === 1 ? "values" : "values, at all consumers";
  const row = { ...common, metric, unit, ours: async () => figure(await rateOf(ours, name, shape)) };
  const rows: Case[] = [];
  if (other !== undefined) {
    const peer = async (): Promise<number> => figure(await rateOf(other, name, shape));
    rows.push({ ...row, peerName: other.name, target: undefined, meters: metersOf(ours, other), peer });
  }
  if (nats !== undefined) {
    const peer = async (): Promise<number> => figure(await rateOf(nats, name, shape));
    rows.push({ ...row, peerName: nats.name, target: natsTarget, meters: metersOf(ours, nats), peer });
  }
  if (raw !== undefined && consumers === 1) {
    const perTurn = isLarge ? 16 : 512;
    const peer = async (): Promise<number> =>
      figure(await raw.client.call<number>("stream", raw.port, { bytes, count, perTurn }));
    rows.push({ ...row, peerName: RAW_TLS, target: rawTarget, meters: metersOf(ours, raw), peer });
  }
  const prepare = async (): Promise<void> => {
    for (const ends of [ours, other]) {
      await ends?.far.call("consume", name, consumers);
      await ends?.near.call("produce", name, consumers);
    }
    await nats?.far.call("consume", name, consumers);
  };
  return { name, prepare, rows };
}

/** Values per second, from the first one that is sent until each consumer has all. */
export async function rateOf({ near, far }: Ends, name: string, { bytes, count, consumers }: Shape): Promise<number> {
  const [beganUs, received] = await Promise.all([
    near.call<number>("send", name, { bytes, count }),
    far.call<{ doneUs: number; bytes: number }>("received", count),
  ]);
  const expected = bytes * count * consumers;
  if (received.bytes !== expected) throw new WrongResult(`${received.bytes} of ${expected} bytes came`);
  return (count * consumers * 1_000_000) / (received.doneUs - beganUs);
}
