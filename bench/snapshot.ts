/** Measures how fast a new learner receives a large map as a snapshot. The baseline sends the same number of bytes over one raw connection. */
import { closeCluster, makeCluster, rolesOf } from "./cluster.ts";
import { type Case, isChosen, measure, type Plan, type Row, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { RAW_TLS, rawPair } from "./peers.ts";

const MEMBERS = 3;
const ENTRIES = 100_000;
/** The approximate size of one entry in the snapshot. */
const ENTRY_BYTES = 24;
const BATCH = 1_000;
const MANY_MAPS = 64;
/** The number of log entries between snapshots. Each batch is one entry. So the beginning of the log is gone, and a new reader cannot get it. */
const SNAPSHOT_EVERY = 8;

export async function* snapshot(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const wants = (name: string): boolean => isChosen(plan, name);
  if (wants("map-100k")) yield* toReader(plan, hosts);
  if (wants("map-1m")) yield* held(plan, hosts, "map-1m", 1);
  if (wants("maps-1m")) yield* held(plan, hosts, "maps-1m", MANY_MAPS);
  if (wants("collections-1m")) yield await waiting(plan, hosts);
}

/** Measures the time until the reader has the map. */
async function* toReader(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const count = plan.isQuick ? ENTRIES / 5 : ENTRIES;
  const { cluster, reader, position } = await filled(hosts, count, SNAPSHOT_EVERY);
  for (const member of cluster.members) await member.call("cutLog");
  const raw = await rawPair(hosts, "processes");
  const what: Case = {
    bench: "snapshot",
    case: "map-100k",
    metric: `map of ${count.toLocaleString("en-US")} entries to a new reader, by snapshot`,
    unit: "ms",
    better: "lower",
    peerName: `${RAW_TLS}, as many messages of ${ENTRY_BYTES} B`,
    layout: "processes",
    target: { ours: 500 },
    ours: async () => (await caught(reader, cluster.address, position, count)).ms,
    peer: async () => {
      const shape = { bytes: ENTRY_BYTES, count, perTurn: 512 };
      return (count / (await raw.client.call<number>("stream", raw.port, shape))) * 1_000;
    },
  };
  await what.ours(); // to warm up
  await what.peer();
  yield await measure(what, plan.repeats);
}

/** Measures the longest time for which the event loop is held at once, while the rest of the program waits. The table is in one map, or in many. */
async function* held(plan: Plan, hosts: Hosts, name: string, maps: number): AsyncGenerator<Row> {
  const count = plan.isQuick ? ENTRIES : 10 * ENTRIES;
  const { cluster, leader, reader, position } = await filled(hosts, count, count / BATCH + 1, maps);
  const common = { bench: "snapshot", case: name, unit: "ms", better: "lower", layout: "processes" } as const;
  const what = `event loop held by ${maps} maps of ${(count / maps).toLocaleString("en-US")}`;
  const rows = (ours: () => Promise<Held>, how: string): Case[] =>
    (["heldMs", "workMs"] as const).map((part) => ({
      ...common,
      metric: `${what}, ${how}${part === "workMs" ? ", by our own code" : ""}`,
      peerName: "a process that does nothing",
      target: { ours: 5 },
      ours: async () => (await ours())[part],
      peer: async () => (await leader.call<Held>("idleHeld", 1_000))[part],
    }));
  const taken = (): Promise<Held> => leader.call<Held>("cutLogHeld");
  for (const row of rows(taken, "taken")) yield await measure(row, 1);
  for (const member of cluster.members) await member.call("cutLog");
  // One run comes before, since a process loads modules for its first network.
  await caught(reader, cluster.address, position, count);
  const restored = (): Promise<Held> => caught(reader, cluster.address, position, count);
  for (const row of rows(restored, "restored")) yield await measure(row, plan.repeats);
  await closeCluster(cluster);
  await hosts.stop();
}

/** Measures the longest write to a large collection while all members take a snapshot of it. */
async function waiting(plan: Plan, hosts: Hosts): Promise<Row> {
  const count = plan.isQuick ? ENTRIES : 10 * ENTRIES;
  const kind = { module: "large-map", part: "LargeMap" };
  const cluster = await makeCluster(hosts.places(MEMBERS, "processes"), () => kind);
  const { leader } = await rolesOf(cluster);
  for (let from = 0; from < count; from += ENTRIES) await leader.call("fill", from, from + ENTRIES);
  const what: Case = {
    bench: "snapshot",
    case: "collections-1m",
    metric: `longest write to a collection of ${count.toLocaleString("en-US")} entries`,
    unit: "ms",
    better: "lower",
    peerName: "without a snapshot",
    layout: "processes",
    target: { ours: 50 },
    ours: () => leader.call<number>("longestWriteMs", true),
    peer: () => leader.call<number>("longestWriteMs", false),
  };
  const row = await measure(what, plan.repeats);
  await closeCluster(cluster);
  await hosts.stop();
  return row;
}

/** Makes a group whose table has so many entries, and a process that may become its reader. */
async function filled(hosts: Hosts, count: number, snapshotEveryEntries: number, maps = 1) {
  const options = { tuning: { snapshotEveryEntries }, maps };
  const part = { module: "store", part: "StoreMember", options };
  const cluster = await makeCluster(hosts.places(MEMBERS, "processes"), () => part);
  const { leader } = await rolesOf(cluster);
  await leader.call("fillTable", count, BATCH);
  const position = await leader.call<number>("position");
  const reader = await hosts.start().make("store", "StoreMember", { ...options, secret: cluster.secret });
  return { cluster, leader, reader, position };
}

async function caught(reader: Part, address: string, position: number, count: number): Promise<Caught> {
  const all = await reader.call<Caught>("catchUp", address, position);
  if (all.size !== count) throw new WrongResult(`the learner has ${all.size} of ${count} entries`);
  if (all.fetched === 0) throw new Error("the learner caught up without a snapshot");
  return all;
}

/** The longest times in milliseconds: of the event loop, and of our own code on the processor. */
interface Held {
  readonly heldMs: number;
  readonly workMs: number;
}

interface Caught extends Held {
  readonly ms: number;
  readonly size: number;
  /** The number of snapshots that the reader took from others. */
  readonly fetched: number;
}
