/** Measures the cost of a map entry: memory, and the time it adds to a join or restart. */
import { type Case, measure, type Plan, type Row, rowOf, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { type KeyedGroup, keyedGroup } from "./keyed-sides.ts";
import { ifAvailable, REDIS, REDIS_FSYNC } from "./peers.ts";
import { type Persistence, type Redis, startRedis } from "./redis.ts";

const ENTRIES = 100_000;
const TIMES = 10;
/** `setMany` puts thousands of entries into one command, so the log is short. */
const SNAPSHOT_EVERY = 64;
const JOINING = { tuning: { snapshotEveryEntries: SNAPSHOT_EVERY }, maxBytes: 2 ** 30 };

export async function* memory(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const redis = await ifAvailable(plan, REDIS, () => startRedis(hosts, "memory"));
  if (redis === undefined) return;
  const group = await keyedGroup(hosts, "memory", JOINING);
  const count = plan.isQuick ? ENTRIES / 10 : ENTRIES;
  const what: Case = {
    bench: "collections",
    case: "memory",
    metric: `an entry of 100 B, of ${count.toLocaleString("en-US")}`,
    unit: "B",
    better: "lower",
    peerName: redis.name,
    layout: "processes",
    target: undefined,
    ours: () => bytesOf(group.clients.leader, count),
    peer: () => bytesOf(redis.client, count),
  };
  await what.ours(); // to warm up
  yield await measure(what, plan.repeats);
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
    yield growthOf(start, samples);
    await group.close();
    await redis.stop();
    await hosts.stop();
  }
}

const COMMON = { bench: "collections", case: "join", better: "lower", layout: "processes" } as const;

/** Compares the times for few entries with those for ten times as many. */
function growthOf({ metric }: Start, [few = [], many = []]: readonly (readonly number[])[]): Row {
  const what = {
    ...COMMON,
    metric: `${metric}: times as long for ${TIMES} times the entries`,
    unit: "times",
    peerName: `${TIMES} times`,
    target: { ratio: 1 },
  };
  return rowOf(
    what,
    many.map((ms, sample) => ms / (few[sample] as number)),
    many.map(() => TIMES),
  );
}

function checked({ ms, entries }: { readonly ms: number; readonly entries: number }, expected: number): number {
  if (entries !== expected) throw new WrongResult(`the member has ${entries} of ${expected} entries`);
  return ms;
}
