// A use of every remote method. `protocol.test.ts` pins them with their replies, and the fuzzer damages them.
import { z } from "zod";
import * as mosaik from "../../../src/collections/index.ts";
import { type Served, serve, TOKEN } from "../../features/gateway/kit.ts";
import { Counter, type Nodes } from "../../support/groups/nodes.ts";

export const COLLECTIONS = [
  mosaik.defineMap("map"),
  mosaik.defineSet("set"),
  mosaik.defineCell("cell"),
  mosaik.defineOnce("once"),
  mosaik.defineList("list"),
  mosaik.definePriorityQueue("ranks"),
  mosaik.defineLocks("locks"),
  mosaik.defineQueue("queue"),
];

/** Stands for the `lease` of the job that was taken last. */
export const JOB_LEASE = "JOB_LEASE";
const lease = { collection: "locks", key: "door", claim: 1 };
const take = ["queue", "take", { worker: "w", after: 0, waitMs: 0, concurrency: 1, attempts: 5, leaseMs: 15_000 }];
const writes = [["map", "increment", "n"]];

export const CALLS: readonly (readonly unknown[])[] = [
  ["map", "set", "a", { big: { $bigint: "12" }, tags: { $set: ["x"] }, pairs: { $map: [[1, null]] } }],
  ["map", "set", "b", 1, { ifPosition: 0, ttlMs: 60_000 }],
  ["map", "set", "b", 2, { keepLifetime: true }],
  ["map", "set", "b", 3, { ifPosition: 0 }],
  ["map", "touch", "b", { ttlMs: 90_000 }],
  ["map", "increment", "n", 2],
  ["map", "increment", "a"],
  ["stock", "increment", "tea", -1],
  ["map", "get", "a"],
  ["map", "get", "absent"],
  ["map", "has", "a"],
  ["map", "entry", "b"],
  ["map", "size"],
  ["map", "keys", { offset: 1, limit: 1 }],
  ["map", "values", { prefix: "n" }],
  ["map", "entries", { offset: 1 }],
  ["map", "delete", "a"],
  ["map", "clear"],
  ["set", "add", "a"],
  ["set", "has", "a"],
  ["set", "size"],
  ["set", "keys"],
  ["set", "delete", "a"],
  ["set", "clear"],
  ["set", "add", "b", { expiresAt: 4_000_000_000_000 }],
  ["cell", "delete"],
  ["cell", "set", "open"],
  ["cell", "get"],
  ["cell", "entry"],
  ["once", "set", 1],
  ["once", "set", 2],
  ["once", "get"],
  ["list", "push", "a"],
  ["list", "splice", 0, 1, ["b", "c", "d"]],
  ["list", "length"],
  ["list", "at", -1],
  ["list", "changedAt"],
  ["list", "values", { limit: 2 }],
  ["list", "pop"],
  ["list", "shift"],
  ...["a", "b", "c", "d", "e"].map((key, priority) => ["ranks", "set", { key, priority, value: 0 }]),
  ["ranks", "update", "a", { priority: 9, value: 1 }],
  ["ranks", "get", "a"],
  ["ranks", "size"],
  ["ranks", "min"],
  ["ranks", "max"],
  ["ranks", "range", { from: 1, below: 4, descending: true, limit: 2 }],
  ["ranks", "takeMin"],
  ["ranks", "takeMax"],
  ["ranks", "delete", "c"],
  ["ranks", "deleteRange", { from: 0, below: 4 }],
  ["locks", "acquire", "door", { claim: 1, leaseMs: 15_000 }],
  ["locks", "acquire", "door", { claim: 2 }],
  ["locks", "acquire", "door", { claim: 3, wait: true }],
  ["locks", "renew", "door", { claim: 1, waitMs: 0 }],
  ["locks", "holders", "door"],
  ["", "transaction", { checks: [["map", "n", 0]], writes, lease }],
  ["", "transaction", { checks: [["cell", null, 0]], writes }],
  ["", "transaction", { checks: [["map", "absent", 0]] }],
  ["", "transaction", { writes: [["map", "set", "n", 1, { ifPosition: 0 }]] }],
  ["locks", "release", "door", { claim: 1 }],
  ["list", "push", "late", { lease }],
  ["queue", "add", "first"],
  take,
  ["queue", "save", JOB_LEASE, { result: 50, writes }],
  ["queue", "finish", JOB_LEASE, { result: "sent", writes }],
  ["queue", "add", "second", { id: "job", key: "k", priority: 1, delayMs: 0, attempts: 3 }],
  take,
  ["queue", "fail", JOB_LEASE, { postpone: true, delayMs: 0 }],
  take,
  ["queue", "fail", JOB_LEASE, { message: "no such address", reason: "bounced", data: 1, code: "E", status: 550 }],
  ["queue", "take", { worker: "w", stop: true }],
  ["queue", "get", "job"],
  ["queue", "retry", "job"],
  ["queue", "jobs", "waiting", { offset: 0, limit: 1 }],
  ["queue", "counts"],
  ["queue", "pause"],
  ["queue", "isPaused"],
  ["queue", "resume"],
  ["queue", "cancel", "job"],
  ["queue", "delete", "job"],
  ["counter", "execute", { add: 2 }],
  ["counter", "execute", { add: 666 }],
  ["counter", "query", "value", { consistency: "strong" }],
  ["hidden", "get", "a"],
  ["map", "scan", { limit: 1 }],
  ["set", "scan"],
  ["map", "set", "user:1", 1, { ifPosition: 0, ttlMs: 60_000 }],
  ["map", "clear", { prefix: "user:" }],
  ["map", "deleteMany", ["user:1", "absent"]],
  ["set", "deleteMany", ["absent"]],
  ["ranks", "increment", "z", 5],
  ["ranks", "rankOf", "z", { descending: true }],
  ["ranks", "delete", "z"],
];

export const WATCHES: readonly (readonly unknown[])[] = [
  ["map", { initial: true, prefix: "n" }],
  ["set", { initial: true }],
  ["ranks", { initial: true }],
  ["list", { since: 0 }],
  ["cell", {}],
];

/** Starts a member whose gateway has all that the samples name, and the map `spare`, which they do not. */
export async function serveSamples(nodes: Nodes): Promise<Served> {
  const network = await nodes.start("ada");
  const group = network.collections.join("shop", { expect: 1 });
  const counter = network.groups.join("counter", { expect: 1, machine: Counter });
  await Promise.all([group.when.online(), counter.when.online()]);
  const more = [mosaik.defineMap("stock", { schema: z.number().min(0) }), mosaik.defineMap("spare")];
  return serve(group, { token: TOKEN, collections: [...COLLECTIONS, ...more], machines: [counter] });
}
