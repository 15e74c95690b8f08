/** Calls to a service in another process, compared with NATS request/reply and with an echo over plain `node:tls`. */
import { isChosen, measure, type Plan, type Row, WrongResult, warmUpByTime, warmUpMs } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { startNats } from "./nats.ts";
import { ifAvailable, isWanted, MESSAGE_BYTES, NATS, RAW_TLS, rawPair } from "./peers.ts";

/** `ratio` is the target against NATS. */
const CASES = [
  { name: "in-flight-1", inFlight: 1, ratio: 2 },
  { name: "in-flight-100", inFlight: 100, ratio: 5 },
];

/** By default the NATS client captures stack traces for every request, in case it fails. Its documentation offers this option for speed. */
const NATS_CLIENT = { noAsyncTraces: true };

/** Keeps `inFlight` calls open for the given time. @returns calls per second */
type Sample = (inFlight: number, durationMs: number) => Promise<number>;

interface Peer {
  readonly name: string;
  readonly sample: Sample;
  readonly hasTarget: boolean;
}

export async function* rpc(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const cases = CASES.filter(({ name }) => isChosen(plan, name));
  if (cases.length === 0 || !plan.layouts.includes("processes")) return;
  const ours = await startOurs(hosts);
  const nats = await ifAvailable(plan, NATS, () => startNats(hosts, NATS_CLIENT));
  try {
    const peers: Peer[] = [];
    if (nats !== undefined) {
      await nats.far.call("serve");
      peers.push({ name: nats.name, sample: sampleOf(nats.near), hasTarget: true });
    }
    if (isWanted(plan, RAW_TLS)) {
      const { client, port } = await rawPair(hosts, "processes");
      peers.push({ name: RAW_TLS, sample: sampleOf(client, port), hasTarget: false });
    }
    await warmUpByTime([ours, ...peers.map((peer) => peer.sample)], warmUpMs(plan), (sample, ms) => sample(64, ms));
    for (const one of cases) for (const peer of peers) yield await compare(one, ours, peer, plan);
  } finally {
    await nats?.stop();
  }
}

async function startOurs(hosts: Hosts): Promise<Sample> {
  const client = await hosts.start().make("rpc", "RpcEnd");
  const server = await hosts.start().make("rpc", "RpcEnd");
  await client.call("create", await server.call<string>("create"));
  await server.call("serve");
  await client.call("connect");
  return sampleOf(client);
}

function sampleOf(client: Part, ...args: unknown[]): Sample {
  return async (inFlight, durationMs) => {
    const shape = { bytes: MESSAGE_BYTES, inFlight, durationMs };
    const { perSecond, wrong } = await client.call<{ perSecond: number; wrong: number }>("calls", ...args, shape);
    if (wrong > 0) throw new WrongResult(`${wrong} replies did not have ${MESSAGE_BYTES} bytes`);
    return perSecond;
  };
}

async function compare(
  { name, inFlight, ratio }: (typeof CASES)[number],
  ours: Sample,
  peer: Peer,
  { isQuick, repeats }: Plan,
): Promise<Row> {
  const durationMs = isQuick ? 200 : 1_000;
  const sides = { ours: () => ours(inFlight, durationMs), peer: () => peer.sample(inFlight, durationMs) };
  // The first sample of each side is discarded.
  await sides.ours();
  await sides.peer();
  const row = {
    bench: "rpc",
    case: name,
    metric: "calls",
    unit: "1/s",
    better: "higher",
    layout: "processes",
  } as const;
  return measure({ ...row, ...sides, peerName: peer.name, target: peer.hasTarget ? { ratio } : undefined }, repeats);
}
