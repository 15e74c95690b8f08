import { ok } from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import {
  type CollectionsState,
  collectionsMachine,
  KIND,
  type Operation,
  OwnKeys,
} from "../../src/collections/state/index.ts";
import * as queue from "../../src/collections/state/queue/index.ts";
import { runtimeOf } from "../../src/groups/index.ts";
import { type PeerId, UniqueId } from "../../src/identity/index.ts";
import { ByteReader, ByteWriter } from "../../src/wire/index.ts";

setFlagsFromString("--expose-gc");
// Otherwise unused code is collected during a measurement.
setFlagsFromString("--no-flush-bytecode");
const gc = runInNewContext("gc") as () => void;
const ID = UniqueId.from("test");
const COUNT = 6_000;
const CLIENT = 2 ** 47;
const TTL = { lifetime: { ttlMs: 9e4 } };
const LEASE = { lifetime: { leaseMs: 9e4 } };
const LONG = "k".repeat(800);

const put = (collection: string, key: unknown, more: object = {}) =>
  ({ code: 1, kind: KIND.map, collection, key, value: "\x01", ...more }) as Operation;
const push = (collection: string, value = "\x01") =>
  ({ code: 10, kind: KIND.list, collection, lengthMax: 0, value }) as Operation;
const rank = (collection: string, key: unknown) =>
  ({ code: 20, kind: KIND.ranking, collection, key, value: "\x01", priority: 0.5, sizeMax: 0 }) as Operation;
const lock = (collection: string, key: string, number: number) =>
  ({
    code: 30,
    kind: KIND.locks,
    collection,
    key,
    number,
    peer: ID,
    leaseMs: 9e4,
    permits: 1,
    mayWait: true,
  }) as Operation;

const NO_LIMIT = { running: 0, rate: undefined };
const WORKER: queue.Enlistment = {
  id: CLIENT,
  peer: ID as PeerId,
  leaseMs: 9e4,
  concurrency: 1,
  attempts: 1,
  limit: NO_LIMIT,
  limitPerKey: NO_LIMIT,
  keepDoneMs: 9e6,
  keepFailedMs: 9e6,
  bytesMax: 0,
};
function job(i: number, more: Partial<queue.JobSpec> = {}, name = "jobs"): Operation {
  const spec = {
    id: `3w5e11264sgsf-${i}`,
    value: "\x01",
    lane: undefined,
    priority: 0,
    dueAtMs: 0,
    after: [],
    ...more,
  };
  return queue.addToQueue(name, { job: spec, replaces: false }, "", 0);
}
/** Each command adds a job, ends the one that the previous command took, and takes the new one. */
const worked =
  (outcome: queue.AttemptOutcome): Shape =>
  (i) => {
    const reports = [{ token: i - 1, index: 0, outcome, keepsSlot: false }];
    const work = queue.workInQueue("jobs", { worker: WORKER.id, reports, step: "take", slotsMax: 1 });
    return i === 1 ? queue.enlistWorker("jobs", WORKER) : [job(i), work];
  };
const failed = (detail: string): Shape =>
  worked({ type: "failed", failure: { reason: "error", detail }, delayMs: 0, isFinal: true });

type Shape = (i: number, count: number) => Operation | Operation[];

const SHAPES: Record<string, Shape> = {
  "one map": (i) => put("map", `user-${i}`),
  "values of 100 bytes": (i) => put("map", `user-${i}`, { value: "v".repeat(100) }),
  "numbers as keys": (i) => put("map", 1e12 + i),
  "long bigints as keys": (i) => put("map", 10n ** 400n + BigInt(i)),
  "long keys beyond Latin-1": (i) => put("map", `${"я".repeat(400)}${i}`),
  "long keys that start with a zero": (i) => put("map", `\0${"k".repeat(800)}${i}`),
  "entries with a lifetime": (i) => put("map", `user-${i}`, { lifetime: { ttlMs: 9e4 } }),
  "one set": (i) => put("set", `user-${i}`, { kind: KIND.set, value: "" }),
  "leased keys": (i) => put("map", `user-${i}`, LEASE),
  "long keys that are overwritten": (i) => [put("map", LONG + i), put("map", LONG + i)],
  "lifetimes that are refreshed": (i) => [i, i >> 1, i >> 2].map((key) => put("map", `user-${key}`, TTL)),
  "entries after others with lifetimes": (i, count) =>
    i <= count / 2
      ? [0, 1].map((at) => put("old", `${at}-${i}`, TTL))
      : [put("old", 0, { code: 3 }), put("map", `user-${i}`)],
  "a map per user": (i) => put(`user-${i}`, "k"),
  "long names of maps": (i) => put(`${"n".repeat(200)}${i}`, "k"),
  "lifetimes in maps with long names": (i) => put(`${"n".repeat(200)}${i % 2}`, `k${i}`, { lifetime: { ttlMs: 9e4 } }),
  "one list": () => push("list"),
  "one list of short texts": (i) => push("list", `item-${i}`),
  "a list per room": (i) => push(`room-${i}`),
  "a list of two per room": (i) => push(`room-${i >> 1}`),
  "one priority queue": (i) => rank("queue", `job-${i}`),
  "a priority queue per user": (i) => rank(`user-${i}`, "k"),
  "one set of locks": (i) => lock("locks", `key-${i}`, i),
  "one lock with waiters": (i) => lock("locks", "key", i),
  "a set of locks per user": (i) => lock(`user-${i}`, "k", i),
  "waiting jobs": (i) => job(i),
  "jobs with a key each": (i) => job(i, { lane: `customer-${i}` }),
  "blocked jobs": (i) => job(i, { after: [{ queue: "jobs", id: `3w5e11264sgsf-${i - 1}` }] }),
  "done jobs": worked({ type: "done", result: "" }),
  "failed jobs": failed("d".repeat(500)),
  "failed jobs without details": failed(""),
  "a job queue per user": (i) => job(i, {}, `user-${i}`),
};

/** These become large maps, whose entries are smaller. The count cannot follow, because it must also cover a lifetime that `touch` adds later. */
const COMPACT = new Set(["one map", "numbers as keys", "one set"]);

function heapBytes(): number {
  gc();
  gc();
  // The index of a large map is in typed arrays.
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Applies the operations as a member does, from their bytes. */
function filled(operationOf: Shape, count: number): CollectionsState {
  const runtime = runtimeOf(collectionsMachine());
  const machine = runtime.create();
  const context = { term: 1, timeMs: 1.7e12, version: 2, groupId: ID, networkId: ID, random: () => 0 };
  (machine.query("state") as CollectionsState).ownKeys = new OwnKeys(CLIENT);
  const writer = new ByteWriter();
  for (let call = 1; call <= count; call++) {
    const operations = [operationOf(call, count)].flat();
    const write = { client: CLIENT, call, settled: call - 1, first: call, doubtful: [], notes: [], operations };
    runtime.writeCommand(writer, write);
    const bytes = writer.finish();
    const command = runtime.readCommand(new ByteReader(bytes), bytes.length);
    machine.apply(command, Object.assign(context, { position: call, index: call }));
  }
  return machine.query("state") as CollectionsState;
}

test("the memory that counts toward maxBytes is within a factor of 1.5 of the heap, or about twice the heap of a compact map", () => {
  // The first state warms up the code. A state stays reachable until its shape has been measured.
  const states = [filled(SHAPES["one map"] as Shape, COUNT)];
  const measure = (operationOf: Shape, count: number): number => {
    const before = heapBytes();
    const state = filled(operationOf, count);
    states.push(state);
    return (heapBytes() - before) / state.bytes;
  };
  // The heap occasionally varies by about 400 KB for unrelated reasons, so take the median of three, and make small states larger.
  const ratios = Object.entries(SHAPES).map(([shape, operationOf]) => {
    const count = filled(operationOf, COUNT).bytes < 1_500_000 ? 4 * COUNT : COUNT;
    const [, ratio = 0] = [1, 2, 3].map(() => measure(operationOf, count)).sort((a, b) => a - b);
    states.length = 0;
    return { shape, ratio };
  });
  const wrong = ratios.filter(({ shape, ratio }) => ratio > 1.5 || ratio < (COMPACT.has(shape) ? 0.45 : 1 / 1.5));
  ok(wrong.length === 0, JSON.stringify(wrong));
});
