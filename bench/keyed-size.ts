/** Measures the cost of a map entry: memory, the time it adds to a join or restart, and how long a large map holds the event loop. */
import { type Case, measure, type Plan, type Row, rowOf, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { type KeyedGroup, keyedGroup } from "./keyed-sides.ts";
import { ifAvailable, REDIS, REDIS_FSYNC } from "./peers.ts";
import { type Persistence, type Redis, startRedis } from "./redis.ts";

const ENTRIES = 100_000;
const TIMES = 10;
/** The most that a cost may grow with ten times the entries. */
const MAX_GROWTH = 11;
const MAX_HOLD_MS = 50;
const MAX_REWRITES = 20;
/** `setMany` puts thousands of entries into one command, so the log is short. */
const SNAPSHOT_EVERY = 64;
const JOINING = { tuning: { snapshotEveryEntries: SNAPSHOT_EVERY }, maxBytes: 2 ** 30 };

export async function* memory(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const redis = await ifAvailable(plan, REDIS, () => startRedis(hosts, "memory"));
  if (redis === undefined) return;
  const group = await keyedGroup(hosts, "memory", JOINING);
  const count = plan.isQuick ? ENTRIES / 10 : ENTRIES;
  const common = { ...COMMON, case: "memory", unit: "B", peerName: redis.name, target: { ratio: 0.7 } };
  await bytesOf(group.clients.leader, count); // to warm up
  const totals: number[][] = [];
  // The large map takes long to fill, and its size hardly varies, so one sample is enough.
  for (const [entries, repeats] of [
    [count, plan.repeats],
    [TIMES * count, 1],
  ] as const) {
    const what: Case = {
      ...common,
      metric: `an entry of 100 B, of ${entries.toLocaleString("en-US")}`,
      ours: () => bytesOf(group.clients.leader, entries),
      peer: () => bytesOf(redis.client, entries),
    };
    const row = await measure(what, repeats);
    totals.push([row.ours * entries]);
    yield row;
  }
  yield growthOf("memory", "times the memory", totals);
  await group.close();
  await redis.stop();
  await hosts.stop();
}

/** The memory that an entry takes. */
async function bytesOf(store: Part, count: number): Promise<number> {
  await store.call("clear");
  const before = await store.call<number>("memoryBytes");
  await store.call("fill", count);
  return ((await store.call<number>("memoryBytes")) - before) / count;
}

/** How a member comes to its entries. */
interface Start {
  readonly metric: string;
  readonly persistence: Persistence;
  readonly peer: string;
  /** Prepares a member. The function starts it, and gives the milliseconds until it has all entries. */
  ours(hosts: Hosts, group: KeyedGroup): Promise<(entries: number) => Promise<number>>;
  theirs(redis: Redis, entries: number): Promise<number>;
}

const STARTS: readonly Start[] = [
  {
    metric: "a member joins",
    persistence: "memory",
    peer: REDIS,
    ours: async (hosts, { cluster, clients }) => {
      const reader = await hosts.start().make("collections", "CollectionsNode", { ...JOINING, secret: cluster.secret });
      return async (entries) => {
        const position = await clients.leader.call<number>("position");
        return checked(await reader.call("observe", cluster.address, position), entries);
      };
    },
    theirs: (redis, entries) => redis.replicate(entries),
  },
  {
    metric: "a member restarts",
    persistence: "disk",
    peer: REDIS_FSYNC,
    ours:
      async (_, { clients: { leader, follower } }) =>
      async (entries) =>
        checked(await follower.call("restart", await leader.call("address")), entries),
    theirs: (redis, entries) => redis.restart(entries),
  },
];

export async function* join(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  for (const start of STARTS) {
    const redis = await ifAvailable(plan, start.peer, () => startRedis(hosts, start.persistence));
    if (redis === undefined) continue;
    const group = await keyedGroup(hosts, start.persistence, JOINING);
    const few = plan.isQuick ? ENTRIES / 20 : ENTRIES;
    const startOurs = await start.ours(hosts, group);
    const samples: number[][] = [];
    for (const entries of [few, TIMES * few]) {
      for (const side of [group.clients.leader, redis.client]) await side.call("fill", entries);
      const taken: number[] = [];
      const what: Case = {
        ...COMMON,
        metric: `${start.metric}, ${entries.toLocaleString("en-US")} entries`,
        unit: "ms",
        peerName: redis.name,
        target: undefined,
        ours: async () => {
          const ms = await startOurs(entries);
          taken.push(ms);
          return ms;
        },
        peer: () => start.theirs(redis, entries),
      };
      await startOurs(entries); // to warm up
      yield await measure(what, plan.repeats);
      samples.push(taken);
    }
    yield growthOf("join", `${start.metric}: times as long`, samples);
    await group.close();
    await redis.stop();
    await hosts.stop();
  }
}

const COMMON = { bench: "collections", case: "join", better: "lower", layout: "processes" } as const;

/** Compares the samples for few entries with those for ten times as many. */
function growthOf(name: string, metric: string, [few = [], many = []]: readonly (readonly number[])[]): Row {
  const what = {
    ...COMMON,
    case: name,
    metric: `${metric} for ${TIMES} times the entries`,
    unit: "times",
    peerName: `the limit of ${MAX_GROWTH} times`,
    target: { ratio: 1 },
  };
  return rowOf(
    what,
    many.map((ms, sample) => ms / (few[sample] as number)),
    many.map(() => MAX_GROWTH),
  );
}

/** Measures the longest hold of the event loop in each phase of the life of a large map on disk. Each row is the maximum of a single run. */
export async function* eventLoop(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const count = plan.isQuick ? ENTRIES / 2 : TIMES * ENTRIES;
  // The quick map is too small for a snapshot with the default tuning.
  const joining = plan.isQuick ? JOINING : { maxBytes: JOINING.maxBytes };
  const group = await keyedGroup(hosts, "disk", joining);
  const { members, address, secret } = group.cluster;
  const { leader, follower } = group.clients;
  const held = async (phase: string, watched: readonly Part[], work: () => Promise<unknown>): Promise<Row> => {
    for (const part of watched) await part.call("watchHolds");
    await work();
    const holds = await Promise.all(watched.map((part) => part.call<number>("longestHoldMs")));
    const metric = `longest hold, ${count.toLocaleString("en-US")} entries ${phase}`;
    const what = { ...COMMON, case: "event-loop", metric, unit: "ms of CPU", target: { ratio: 1 } };
    return rowOf({ ...what, peerName: `the limit of ${MAX_HOLD_MS} ms` }, [Math.max(...holds)], [MAX_HOLD_MS]);
  };
  const fill = async (entries: number): Promise<void> => {
    await leader.call("fill", entries);
    // A strong read, so that the followers have applied everything.
    for (const member of members) await member.call("holds");
  };
  try {
    yield await held("filled", members, () => fill(count));
    yield await held("snapshotted", members, () => untilSnapshot(members, () => fill(count / 4)));
    const reader = await hosts.start().make("collections", "CollectionsNode", { ...joining, secret });
    // The first node of a process loads modules, which has nothing to do with the entries.
    await reader.call("create");
    await reader.call("close");
    const position = await leader.call<number>("position");
    const observe = async () => checked(await reader.call("observe", address, position), count);
    yield await held("restored by a new member", [reader, ...members], observe);
    // Less than the next snapshot needs, so the restart has a log to replay.
    await fill(count / 5);
    const restart = async () => checked(await follower.call("restart", await leader.call("address")), count);
    yield await held("restored and replayed in a restart", [follower], restart);
  } finally {
    await group.close();
    await hosts.stop();
  }
}

/** Writes until every member has saved a snapshot of all that it has applied so far. */
async function untilSnapshot(members: readonly Part[], write: () => Promise<void>): Promise<void> {
  const logs = () =>
    Promise.all(members.map((member) => member.call<{ applied: number; snapshotIndex: number }>("log")));
  const filledTo = Math.max(...(await logs()).map(({ applied }) => applied));
  for (let round = 0; round < MAX_REWRITES; round++) {
    await write();
    if ((await logs()).every(({ snapshotIndex }) => snapshotIndex >= filledTo)) return;
  }
  throw new Error(`no snapshot after ${MAX_REWRITES} rounds of writes`);
}

function checked({ ms, entries }: { readonly ms: number; readonly entries: number }, expected: number): number {
  if (entries !== expected) throw new WrongResult(`the member has ${entries} of ${expected} entries`);
  return ms;
}
