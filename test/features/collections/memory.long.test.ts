import { test } from "node:test";
import { KIND, type Operation } from "../../../src/collections/state/index.ts";
import { compareWithHeap, ID, type Shape } from "./heap-kit.ts";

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
};

/** These become large maps, whose entries are smaller. The count cannot follow, because it must also cover a lifetime that `touch` adds later. */
const COMPACT = ["one map", "numbers as keys", "one set"];

test("the memory that counts toward maxBytes is within a factor of 1.5 of the heap, or about twice the heap of a compact map", () =>
  compareWithHeap(SHAPES, COMPACT));
