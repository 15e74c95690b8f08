/** Compares a client of three gateways with a member, replicated Redis, etcd's JSON API and a new observer, or with another build. */
import { startEtcd } from "./etcd.ts";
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
  warmUpByTime,
  warmUpMs,
} from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { type KeyedGroup, keyedGroup } from "./keyed-sides.ts";
import { ETCD, ifAvailable, isWanted, REDIS_REPLICATED } from "./peers.ts";
import { meterOf } from "./processor.ts";
import { type Persistence, startReplicatedRedis } from "./redis.ts";

/** The leader of the same group, which writes without HTTP. */
export const MEMBER = "member";
/** A new process that replicates the group. */
export const OBSERVER = "observer";

const TOKEN = "a-token-for-this-bench-only";
const CLIENTS = 64;
/** Etcd always syncs its writes, so it is compared with a group on disk. */
const PEERS = { memory: [MEMBER, REDIS_REPLICATED], disk: [ETCD] } as const;

interface Operation {
  readonly case: string;
  readonly metric: string;
  readonly call: "sets" | "gets";
  readonly inFlight: number;
  /** With several clients, each has one call in flight, so nothing is batched. */
  readonly clients?: number;
  /** The peers, each with the ratio to reach. */
  readonly floors: Readonly<Record<string, number | undefined>>;
}

const OPERATIONS: readonly Operation[] = [
  { case: "set-256", metric: "set", call: "sets", inFlight: 256, floors: { [MEMBER]: 0.5, [REDIS_REPLICATED]: 0.25 } },
  { case: "set-64-clients", metric: "set", call: "sets", inFlight: CLIENTS, clients: CLIENTS, floors: { [ETCD]: 1.5 } },
  {
    case: "set-1",
    metric: "set, p50",
    call: "sets",
    inFlight: 1,
    floors: { [ETCD]: 0.5, [REDIS_REPLICATED]: undefined },
  },
  {
    case: "get-1",
    metric: "get, p50",
    call: "gets",
    inFlight: 1,
    floors: { [ETCD]: 1, [REDIS_REPLICATED]: undefined },
  },
];

interface Side {
  readonly name: string;
  readonly client: Part;
  readonly meter: Meter;
  /** True for a client of `nodes/gateway.mjs`. */
  readonly isHttp?: boolean;
  stop?(): Promise<void>;
}

export async function* gateway(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const { otherBuild } = plan;
  for (const persistence of ["memory", "disk"] as const) {
    const names =
      otherBuild === undefined ? PEERS[persistence].filter((name) => isWanted(plan, name)) : [otherBuild.name];
    for (const name of names) yield* compare(plan, hosts, persistence, name);
  }
  if (otherBuild === undefined && isChosen(plan, "cold-start") && isWanted(plan, OBSERVER))
    yield await coldStart(plan, hosts);
}

/** Each peer gets a new group to compare with, so that the cold cases can come first. */
async function* compare(plan: Plan, hosts: Hosts, persistence: Persistence, name: string): AsyncGenerator<Row> {
  const { otherBuild } = plan;
  const casesOf = (warmth: Warmth): Operation[] =>
    OPERATIONS.filter(
      (one) =>
        (warmth === "warm" || one.inFlight === 1) &&
        isChosen(plan, caseName(one.case, warmth)) &&
        (otherBuild !== undefined || name in one.floors),
    );
  if (WARMTHS.flatMap(casesOf).length === 0) return;
  const ours = await startGateways(hosts, persistence);
  let peer: Side | undefined;
  try {
    peer =
      otherBuild === undefined
        ? await ifAvailable(plan, name, () => startPeer(name, hosts, ours.group))
        : { ...(await startGateways(otherBuild.hosts, persistence)), name };
    if (peer === undefined) return;
    for (const warmth of WARMTHS) {
      if (warmth === "warm" && casesOf(warmth).length > 0) await warmUpByTime([ours, peer], warmUpMs(plan), warmUp);
      for (const operation of casesOf(warmth)) {
        const [metric, ratio] = [`${operation.metric}, ${persistence}`, operation.floors[name]];
        const target = ratio === undefined || warmth === "cold" ? undefined : { ratio };
        yield await measure({ ...(await caseOf(operation, warmth, [ours, peer], plan)), metric, target }, plan.repeats);
      }
    }
  } finally {
    await peer?.stop?.();
    await ours.group.close();
    await Promise.all([hosts.stop(), otherBuild?.hosts.stop()]);
  }
}

async function startGateways(hosts: Hosts, persistence: Persistence): Promise<Side & { readonly group: KeyedGroup }> {
  const group = await keyedGroup(hosts, persistence);
  const client = await hosts.start().make("gateway", "GatewayClients", { urls: await serve(group), token: TOKEN });
  const meter = meterOf([client, ...group.cluster.members]);
  return { name: group.name, group, client, meter, isHttp: true, stop: () => group.close() };
}

/** Opens a gateway on each member. @returns their URLs, the leader's first */
function serve({ clients, watcher }: KeyedGroup): Promise<string[]> {
  return Promise.all([clients.leader, clients.follower, watcher].map((member) => member.call<string>("serve", TOKEN)));
}

async function startPeer(name: string, hosts: Hosts, group: KeyedGroup): Promise<Side> {
  if (name === MEMBER) return { name, client: group.clients.leader, meter: group.meter };
  if (name === REDIS_REPLICATED) {
    const redis = await startReplicatedRedis(hosts, "memory");
    return { ...redis, meter: meterOf([redis.client], redis.servers) };
  }
  const etcd = await startEtcd(hosts);
  const leader = (await etcd.leaders()).indexOf(true);
  const urls = [...etcd.urls.slice(leader), ...etcd.urls.slice(0, leader)];
  const client = await hosts.start().make("gateway", "EtcdJsonClients", { urls });
  const meter = meterOf([client], etcd.servers);
  return { name: etcd.name.replace(/\+.*/, "JSON API"), client, meter, isHttp: true, stop: etcd.stop };
}

async function warmUp({ client, isHttp }: Side, durationMs: number): Promise<void> {
  if (isHttp) await client.call("use", CLIENTS);
  await client.call("sets", CLIENTS, durationMs);
}

/** Warms up both sides for the operation. */
async function caseOf(
  operation: Operation,
  warmth: Warmth,
  [ours, peer]: readonly [Side, Side],
  plan: Plan,
): Promise<Omit<Case, "metric" | "target">> {
  const { call, inFlight, clients = 1 } = operation;
  const counts = loneCounts(plan, warmth);
  const run = ({ client }: Side, durationMs: number, count: number): Promise<number> =>
    inFlight === 1 ? client.call(call, 1, UNTIMED_MS, count) : client.call(call, inFlight, durationMs);
  for (const side of [ours, peer]) {
    if (side.isHttp) await side.client.call("use", clients);
    if (call === "gets") await side.client.call("writeKeys");
  }
  if (inFlight === 1) await warmUpByCount([ours, peer], counts.warmUp, (side, count) => run(side, UNTIMED_MS, count));
  else await warmUpByTime([ours, peer], warmUpMs(plan) / 4, (side, ms) => run(side, ms, 0));
  const figureOf = (side: Side) => run(side, plan.isQuick ? 200 : 800, counts.sample);
  return {
    ...{ bench: "gateway", case: caseName(operation.case, warmth), peerName: peer.name, layout: "processes" },
    ...(inFlight === 1 ? { unit: "us", better: "lower" } : { unit: "1/s", better: "higher" }),
    meters: { ours: ours.meter, peer: peer.meter },
    ours: () => figureOf(ours),
    peer: () => figureOf(peer),
  };
}

/** A new process loads the package and writes one key of a large map. Node's own start is not included. */
async function coldStart(plan: Plan, hosts: Hosts): Promise<Row> {
  const entries = plan.isQuick ? 10_000 : 100_000;
  const group = await keyedGroup(hosts, "memory");
  try {
    const { leader } = group.clients;
    await leader.call("fill", entries);
    const { secret, address } = group.cluster;
    const access = { urls: await serve(group), token: TOKEN, secret, address };
    let value = 0;
    const timeOf = async (method: string): Promise<number> => {
      const part = await hosts.start().make("cold-start", "ColdStart");
      const ms = await part.call<number>(method, access, "key-0", ++value);
      await hosts.stop([part.host]);
      if ((await leader.call("get", "key-0")) !== value) throw new WrongResult("an acknowledged write is missing");
      return ms;
    };
    const what: Case = {
      ...{ bench: "gateway", case: "cold-start", metric: `write one key of ${entries.toLocaleString("en-US")}` },
      ...{ unit: "ms", better: "lower", peerName: OBSERVER, layout: "processes", target: { ratio: 10 } },
      ours: () => timeOf("asClient"),
      peer: () => timeOf("asObserver"),
    };
    await what.ours(); // to warm up the servers
    await what.peer();
    return await measure(what, plan.repeats);
  } finally {
    await group.close();
    await hosts.stop();
  }
}
