/** Compares collections with the usual alternatives: Redis, Redlock and etcd. */
import { type Case, type Plan, type Row, warmUpMs } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { type KeyedSide, keyedGroup, persistenceOf, type Role, startPeers } from "./keyed-sides.ts";
import { join, memory } from "./keyed-size.ts";
import { ETCD, isWanted, REDIS, REDIS_FSYNC, REDLOCK } from "./peers.ts";
import { measured } from "./processor.ts";
import type { Persistence } from "./redis.ts";

const WARM_UP_IN_FLIGHT = 64;
const MAPS = 100;
const ONE_MAP = "one map";

/** An operation that all sides do. */
interface Operation {
  readonly case: string;
  readonly metric: string;
  /** The method of `nodes/keyed.mjs`. */
  readonly call: "gets" | "sets" | "increments" | "transfers" | "locks" | "publishTimes";
  /** One: the row has the median time of an operation. Several: their rate. */
  readonly inFlight: number;
  readonly roles: readonly Role[];
  /** The peers, with the ratio that the leader should reach. */
  readonly peers: ReadonlyMap<string, number | undefined>;
}

const LEADER = ["leader"] as const;
const BOTH = ["leader", "follower"] as const;
const beside = (peers: Readonly<Record<string, number | undefined>>): Operation["peers"] =>
  new Map(Object.entries(peers));

const OPERATIONS: readonly Operation[] = [
  {
    case: "get-1",
    metric: "get",
    call: "gets",
    inFlight: 1,
    roles: LEADER,
    peers: beside({ [REDIS]: 100, [ETCD]: 100 }),
  },
  {
    case: "watch",
    metric: "a change, until another process has it",
    call: "publishTimes",
    inFlight: 1,
    roles: LEADER,
    peers: beside({ [REDIS]: undefined, [ETCD]: undefined }),
  },
  { case: "set-1", metric: "set", call: "sets", inFlight: 1, roles: BOTH, peers: beside({ [REDIS]: undefined }) },
  { case: "set-256", metric: "set", call: "sets", inFlight: 256, roles: BOTH, peers: beside({ [REDIS]: 1 }) },
  {
    case: "set-256-durable",
    metric: "set",
    call: "sets",
    inFlight: 256,
    roles: BOTH,
    peers: beside({ [REDIS_FSYNC]: 3, [ETCD]: 3 }),
  },
  {
    case: "increment-256",
    metric: "increment one of 1,000 numbers",
    call: "increments",
    inFlight: 256,
    roles: LEADER,
    peers: beside({ [REDIS]: undefined, [ETCD]: 3 }),
  },
  {
    case: "transaction-64",
    metric: "transfer between two of 10,000 accounts",
    call: "transfers",
    inFlight: 64,
    roles: LEADER,
    peers: beside({ [REDIS]: undefined, [ETCD]: 3 }),
  },
  {
    case: "lock",
    metric: "take a free lock and release it",
    call: "locks",
    inFlight: 1,
    roles: BOTH,
    peers: beside({ [REDLOCK]: 3, [ETCD]: 3 }),
  },
  {
    case: "lock",
    metric: "take free locks and release them, 64 at once",
    call: "locks",
    inFlight: 64,
    roles: LEADER,
    peers: beside({ [REDLOCK]: 3, [ETCD]: 3 }),
  },
];

export async function* collections(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const isChosen = (name: string): boolean => plan.only === undefined || plan.only === name;
  const operations = OPERATIONS.filter((operation) => isChosen(operation.case));
  for (const persistence of ["memory", "disk"] as const) yield* compare(plan, hosts, persistence, operations);
  if (plan.otherBuild !== undefined) return;
  if (isChosen("hundred-maps") && plan.peer === undefined) yield* hundredMaps(plan, hosts);
  if (isChosen("memory") && isWanted(plan, REDIS)) yield* memory(plan, hosts);
  if (isChosen("join")) yield* join(plan, hosts);
}

/** Measures a group in memory or on disk, beside the peers that keep their data in the same way. */
async function* compare(
  plan: Plan,
  hosts: Hosts,
  persistence: Persistence,
  all: readonly Operation[],
): AsyncGenerator<Row> {
  const hasPeer = ({ peers }: Operation): boolean =>
    [...peers.keys()].some((name) => persistenceOf(name) === persistence && isWanted(plan, name));
  const operations = all.filter(hasPeer);
  if (operations.length === 0) return;
  const names = new Set(operations.flatMap(({ peers }) => [...peers.keys()]));
  const peers = await peersOf(plan, hosts, persistence, names);
  const group = await keyedGroup(hosts, persistence);
  const sides = [group, ...peers.values()];
  try {
    for (const side of sides) await prepare(side, plan);
    for (const operation of operations) {
      for (const what of casesOf(operation, plan, group, peers)) {
        await what.ours(); // to warm up
        await what.peer();
        yield* measured(what, plan, hosts);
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
  if (otherBuild === undefined) {
    return startPeers(
      plan,
      hosts,
      [...names].filter((name) => persistenceOf(name) === persistence),
    );
  }
  const group = await keyedGroup(otherBuild.hosts, persistence);
  return new Map([[otherBuild.name, { ...group, name: otherBuild.name }]]);
}

async function prepare({ clients, watcher }: KeyedSide, plan: Plan): Promise<void> {
  for (const client of new Set(Object.values(clients))) await client.call("warmUp", WARM_UP_IN_FLIGHT, warmUpMs(plan));
  await watcher?.call("watch");
}

function casesOf(
  { call, inFlight, roles, peers: ratios, ...operation }: Operation,
  { isQuick, otherBuild }: Plan,
  group: KeyedSide,
  peers: ReadonlyMap<string, KeyedSide>,
): Case[] {
  const durationMs = isQuick ? 200 : 800;
  const figureOf = async ({ clients, watcher }: KeyedSide, role: Role): Promise<number> => {
    if (call !== "publishTimes") return clients[role].call(call, inFlight, durationMs);
    return (watcher as Part).call("delayUntil", await clients[role].call(call, durationMs));
  };
  const figure =
    inFlight === 1 ? ({ unit: "us", better: "lower" } as const) : ({ unit: "1/s", better: "higher" } as const);
  return roles.flatMap((role) =>
    [...peers]
      .filter(([name]) => otherBuild !== undefined || ratios.has(name))
      .map(([name, peer]): Case => {
        const ratio = role === "leader" ? ratios.get(name) : undefined;
        return {
          ...operation,
          ...figure,
          bench: "collections",
          metric: `${operation.metric}${inFlight === 1 ? ", p50" : ""}, ${role}`,
          peerName: peer.name,
          layout: "processes",
          target: ratio === undefined ? undefined : { ratio },
          ours: () => figureOf(group, role),
          peer: () => figureOf(peer, role),
        };
      }),
  );
}

/** The same keys are written in a hundred maps, and in one. */
async function* hundredMaps(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const group = await keyedGroup(hosts, "memory");
  await prepare(group, plan);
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
    ours: () => rateIn(MAPS),
    peer: () => rateIn(1),
  };
  await what.ours(); // to warm up
  await what.peer();
  yield* measured(what, plan, hosts);
  await group.close();
  await hosts.stop();
}
