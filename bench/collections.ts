/** Compares collections with the usual alternatives: Redis, Redlock and etcd. */
import { type Case, isChosen, measure, type Plan, type Row, warmUpByTime, warmUpMs } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { type KeyedSide, keyedGroup, type Role, startPeers } from "./keyed-sides.ts";
import { eventLoop, join, memory } from "./keyed-size.ts";
import { ETCD, isWanted, REDIS, REDIS_FSYNC, REDIS_REPLICATED, REDLOCK } from "./peers.ts";
import type { Persistence } from "./redis.ts";

const WARM_UP_IN_FLIGHT = 64;
const MAPS = 100;
const ONE_MAP = "one map";

/** An operation that all sides do. */
interface Operation {
  readonly case: string;
  readonly metric: string;
  /** The method of `nodes/keyed.mjs`. */
  readonly call: "gets" | "sets" | "objectSets" | "mixes" | "increments" | "transfers" | "locks" | "publishTimes";
  /** The share of writes in `mixes`. */
  readonly writeShare?: number;
  /** One: the row has the median time of an operation. Several: their rate. */
  readonly inFlight: number;
  readonly roles: readonly Role[];
  /** The peers of a group in memory and of one on disk, each with the ratio that the leader should reach. */
  readonly peers: { readonly [persistence in Persistence]?: Readonly<Record<string, number | undefined>> };
}

const LEADER = ["leader"] as const;
const BOTH = ["leader", "follower"] as const;

const mix = (reads: number, writes: number, ratio?: number): Operation => ({
  case: `mix-${reads}-${writes}`,
  metric: `${reads}% get (local in mosaik), ${writes}% set`,
  call: "mixes",
  writeShare: writes / 100,
  inFlight: 256,
  roles: LEADER,
  peers: { memory: { [REDIS]: ratio } },
});

const OPERATIONS: readonly Operation[] = [
  {
    case: "get-1",
    metric: "get",
    call: "gets",
    inFlight: 1,
    roles: LEADER,
    peers: { memory: { [REDIS]: 100 }, disk: { [ETCD]: 100 } },
  },
  {
    case: "watch",
    metric: "a change, until another process has it",
    call: "publishTimes",
    inFlight: 1,
    roles: LEADER,
    peers: { memory: { [REDIS]: undefined }, disk: { [ETCD]: undefined } },
  },
  { case: "set-1", metric: "set", call: "sets", inFlight: 1, roles: BOTH, peers: { memory: { [REDIS]: undefined } } },
  {
    case: "set-256",
    metric: "set",
    call: "sets",
    inFlight: 256,
    roles: BOTH,
    peers: { memory: { [REDIS_REPLICATED]: 0.7, [REDIS]: 0.4 } },
  },
  {
    case: "set-256-durable",
    metric: "set",
    call: "sets",
    inFlight: 256,
    roles: BOTH,
    peers: { disk: { [REDIS_REPLICATED]: 0.9, [REDIS_FSYNC]: undefined, [ETCD]: 3 } },
  },
  {
    case: "set-256-objects",
    metric: "set an object with a TTL",
    call: "objectSets",
    inFlight: 256,
    roles: BOTH,
    peers: { memory: { [REDIS_REPLICATED]: 0.5 } },
  },
  mix(95, 5, 2),
  mix(50, 50),
  {
    case: "increment-256",
    metric: "increment one of 1,000 numbers",
    call: "increments",
    inFlight: 256,
    roles: LEADER,
    peers: { memory: { [REDIS]: 0.4 }, disk: { [ETCD]: 3 } },
  },
  {
    case: "transaction-64",
    metric: "transfer between two of 10,000 accounts",
    call: "transfers",
    inFlight: 64,
    roles: LEADER,
    peers: { memory: { [REDIS]: undefined }, disk: { [ETCD]: 3 } },
  },
  {
    case: "lock",
    metric: "take a free lock and release it",
    call: "locks",
    inFlight: 1,
    roles: BOTH,
    peers: { memory: { [REDLOCK]: 0.3 }, disk: { [ETCD]: 3 } },
  },
  {
    case: "lock",
    metric: "take free locks and release them, 64 at once",
    call: "locks",
    inFlight: 64,
    roles: LEADER,
    peers: { memory: { [REDLOCK]: 2 }, disk: { [ETCD]: 3 } },
  },
];

export async function* collections(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const operations = OPERATIONS.filter((operation) => isChosen(plan, operation.case));
  for (const persistence of ["memory", "disk"] as const) yield* compare(plan, hosts, persistence, operations);
  if (plan.otherBuild !== undefined) return;
  if (isChosen(plan, "hundred-maps", plan.peers === undefined)) yield* hundredMaps(plan, hosts);
  if (isChosen(plan, "memory")) yield* memory(plan, hosts);
  if (isChosen(plan, "join")) yield* join(plan, hosts);
  if (isChosen(plan, "event-loop", plan.peers === undefined)) yield* eventLoop(plan, hosts);
}

/** Measures a group in memory or on disk, beside the peers that keep their data in the same way. */
async function* compare(
  plan: Plan,
  hosts: Hosts,
  persistence: Persistence,
  all: readonly Operation[],
): AsyncGenerator<Row> {
  const namesOf = ({ peers }: Operation): string[] =>
    Object.keys(peers[persistence] ?? {}).filter((name) => isWanted(plan, name));
  const operations = all.filter((operation) => namesOf(operation).length > 0);
  if (operations.length === 0) return;
  const names = new Set(operations.flatMap(namesOf));
  const peers = await peersOf(plan, hosts, persistence, names);
  const group = await keyedGroup(hosts, persistence);
  const sides = [group, ...peers.values()];
  try {
    await prepare(sides, plan);
    for (const operation of operations) {
      const compared = [...peers].filter(
        ([name]) => plan.otherBuild !== undefined || namesOf(operation).includes(name),
      );
      if (compared.length === 0) continue;
      const measured = [group, ...compared.map(([, peer]) => peer)];
      await warmUpByTime(measured, warmUpMs(plan) / 4, (side, ms) => warmUp(side, operation, ms));
      for (const what of casesOf(operation, persistence, plan, group, compared)) {
        await what.ours(); // to warm up
        await what.peer();
        yield await measure(what, plan.repeats);
      }
    }
  } finally {
    for (const side of sides) await side.close();
    await hosts.stop();
  }
}

/** The peers by their names. Another build is the only one, and has its own. */
async function peersOf(
  plan: Plan,
  hosts: Hosts,
  persistence: Persistence,
  names: Iterable<string>,
): Promise<ReadonlyMap<string, KeyedSide>> {
  const { otherBuild } = plan;
  if (otherBuild === undefined) return startPeers(plan, hosts, persistence, names);
  const group = await keyedGroup(otherBuild.hosts, persistence);
  return new Map([[otherBuild.name, { ...group, name: otherBuild.name }]]);
}

async function prepare(sides: readonly KeyedSide[], plan: Plan): Promise<void> {
  const writers = sides.flatMap(({ clients }) => [...new Set(Object.values(clients))]);
  for (const writer of writers) await writer.call("writeKeys");
  await warmUpByTime(writers, warmUpMs(plan), (writer, ms) => writer.call("sets", WARM_UP_IN_FLIGHT, ms));
  for (const { watcher } of sides) await watcher?.call("watch");
}

/** `prepare` only warms up `set` and the code below it, so every other operation gets a shorter run for its own code. */
async function warmUp(
  { clients }: KeyedSide,
  { call, roles, writeShare }: Operation,
  durationMs: number,
): Promise<void> {
  if (call === "sets" || call === "publishTimes") return;
  for (const client of new Set(roles.map((role) => clients[role]))) {
    await client.call(call, WARM_UP_IN_FLIGHT, durationMs, writeShare);
  }
}

function casesOf(
  { call, writeShare, inFlight, roles, peers: ratios, ...operation }: Operation,
  persistence: Persistence,
  { isQuick }: Plan,
  group: KeyedSide,
  peers: readonly (readonly [name: string, side: KeyedSide])[],
): Case[] {
  const durationMs = isQuick ? 200 : 800;
  // An undefined argument would arrive as null, which a lone operation takes for a count of zero.
  const share = writeShare === undefined ? [] : [writeShare];
  const figureOf = async ({ clients, watcher }: KeyedSide, role: Role): Promise<number> => {
    if (call !== "publishTimes") return clients[role].call(call, inFlight, durationMs, ...share);
    return (watcher as Part).call("delayUntil", await clients[role].call(call, durationMs));
  };
  const figure =
    inFlight === 1 ? ({ unit: "us", better: "lower" } as const) : ({ unit: "1/s", better: "higher" } as const);
  return roles.flatMap((role) =>
    peers.map(([name, peer]): Case => {
      const ratio = role === "leader" ? ratios[persistence]?.[name] : undefined;
      return {
        ...operation,
        ...figure,
        bench: "collections",
        metric: `${operation.metric}${inFlight === 1 ? ", p50" : ""}, ${role}`,
        peerName: peer.name,
        layout: "processes",
        target: ratio === undefined ? undefined : { ratio },
        meters: { ours: group.meter, peer: peer.meter },
        ours: () => figureOf(group, role),
        peer: () => figureOf(peer, role),
      };
    }),
  );
}

/** The same keys are written in a hundred maps, and in one. */
async function* hundredMaps(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const group = await keyedGroup(hosts, "memory");
  await prepare([group], plan);
  const { leader } = group.clients;
  const rateIn = (maps: number): Promise<number> => leader.call("setsIn", maps, 256, plan.isQuick ? 200 : 800);
  const what: Case = {
    bench: "collections",
    case: "hundred-maps",
    metric: `set in ${MAPS} maps, leader`,
    unit: "1/s",
    better: "higher",
    peerName: ONE_MAP,
    layout: "processes",
    // Equal figures differ by some percent from one run to the next.
    target: { ratio: 0.95 },
    meters: { ours: group.meter, peer: group.meter },
    ours: () => rateIn(MAPS),
    peer: () => rateIn(1),
  };
  await what.ours(); // to warm up
  await what.peer();
  yield await measure(what, plan.repeats);
  await group.close();
  await hosts.stop();
}
