import type { defineMap, Key, ReplicatedMap } from "../../../../src/collections/index.ts";
import fc from "../../../support/property.ts";
import {
  expand,
  KEY_OPTIONS,
  key,
  LEASED,
  LIFETIME,
  mutate,
  PREFIX,
  smallValue,
  sourceOf,
  VALUE_OPTIONS,
  value,
  WATCH,
  WRITE,
  weighted,
} from "./inputs.ts";
import { type Caller, getter, type Kind, method } from "./kind.ts";
import type { Item, Model } from "./model.ts";

export const entryOf = (item: Item | undefined) =>
  item && { value: item.value, position: item.position, expiresInMs: item.lifetime?.ms };

/** What the function of an `update` does. "count" depends on the current value, so a lost update shows. `undefined` deletes. */
export const next = fc.oneof(weighted<unknown>([4, ["count"]], [1, ["throw", undefined]]), value);
const count = (now: unknown): number => (typeof now === "number" ? (now % 100) + 1 : 1);

export const nextOf =
  (action: unknown, { deletion }: Caller) =>
  (now: unknown) => {
    mutate(now);
    if (action === "throw") throw new Error("thrown");
    if (action === undefined) return deletion;
    return action === "count" ? count(now) : expand(action);
  };

export function update(model: Model, key: Key, action: unknown): unknown {
  const old = model.find(key);
  if (action === "throw") return model.reject("thrown");
  const result = action === "count" ? count(old?.value) : action;
  if (result === undefined) model.remove(old);
  else model.put(key, model.value(result), model.lifetime ?? old?.lifetime);
  return result;
}

export function set(model: Model, key: Key, value: unknown): true {
  model.put(key, model.value(value), model.lifetime);
  return true;
}

function increment(model: Model, key: Key, by = 1): unknown {
  const old = model.find(key);
  const now = old === undefined ? 0 : old.value;
  if (model.given["codec"] || Number.isNaN(by)) model.reject("bad-option");
  if (typeof now !== "number") return model.reject("bad-option");
  if (Math.abs(now + by) > Number.MAX_SAFE_INTEGER) model.reject("bad-option");
  const sum = model.value(now + by);
  model.put(key, sum, old === undefined ? model.lifetime : old.lifetime);
  return now + by;
}

/** Opens a subscription to a map or a set, and returns its first changes. */
export function watchKeys(model: Model): readonly Item[] {
  model.watch = model.given;
  return model.given["initial"] ? model.items : [];
}

/** The cursor follows the key 1. Short pages are left to parity/scan.test.ts, because expired entries count toward the limit. */
const SCAN = { cursor: ["bjEu"], limit: [1_000], prefix: ["a"] };

export function scanOf(field: "entries" | "keys", rowOf: (item: Item) => unknown) {
  const expect = ({ items, given: { cursor, prefix } }: Model): unknown[] =>
    items
      .filter(({ key }) => !cursor || typeof key !== "number" || key > 1)
      .filter(({ key }) => !prefix || (typeof key === "string" && key.startsWith("a")))
      .sort(byKey)
      .map(rowOf);
  type Page = Record<typeof field, unknown[]> & { cursor?: string };
  // A large value ends a page.
  const rowsFrom = (page: Page, scan: (options: object) => unknown): unknown[] =>
    page.cursor ? [...page[field], ...rowsFrom(scan({ cursor: page.cursor }) as Page, scan)] : page[field];
  return method("read", {}, SCAN, expect, { call: (scan) => rowsFrom(scan() as Page, scan) });
}

function byKey({ key: one = "" }: Item, { key: other = "" }: Item): number {
  const types = ["number", "bigint", "string"];
  return types.indexOf(typeof one) - types.indexOf(typeof other) || (one < other ? -1 : 1);
}

export const deleteMany = method(
  "write",
  { keys: fc.array(key, { maxLength: 3 }) },
  LEASED,
  (model, { keys }) => keys.filter((key) => model.remove(model.find(key))).length,
);

const pairs = (model: Model) => model.selected.map((item) => [item.key, item.value]);
const by = weighted([3, [undefined, 2, -3]], [1, [0.5, Number.MAX_SAFE_INTEGER, -Number.MAX_SAFE_INTEGER, Number.NaN]]);
const FALSE = { otherwise: false };

export const map: Kind<ReplicatedMap<Key, unknown>, typeof defineMap> = {
  definition: { ...KEY_OPTIONS, ...VALUE_OPTIONS },
  methods: {
    size: getter((model) => model.items.length),
    get: method("read", { key }, {}, (model, { key }) => model.find(key)?.value),
    has: method("read", { key }, {}, (model, { key }) => model.find(key) !== undefined),
    entry: method("read", { key }, {}, (model, { key }) => entryOf(model.find(key))),
    keys: method("read", {}, PREFIX, (model) => model.selected.map((item) => item.key)),
    values: method("read", {}, PREFIX, (model) => model.selected.map((item) => item.value)),
    entries: method("read", {}, PREFIX, pairs),
    scan: scanOf("entries", (item) => [item.key, item.value]),
    [Symbol.iterator]: getter(pairs),
    forEach: method("read", {}, {}, pairs, {
      call(forEach) {
        const seen: unknown[] = [];
        forEach((value: unknown, key: Key) => seen.push([key, value]));
        return seen;
      },
    }),
    watch: method("watch", {}, { ...WATCH, ...PREFIX }, watchKeys),
    set: method(
      "write",
      { key, value },
      { ...WRITE, ...LIFETIME },
      (model, { key, value }) => set(model, key, value),
      FALSE,
    ),
    setMany: method(
      "lone-write",
      { entries: fc.array(fc.tuple(key, smallValue), { maxLength: 3 }), isAsync: fc.boolean() },
      { ...LEASED, ...LIFETIME },
      (model, { entries }) => void entries.map(([key, value]) => set(model, key, value)),
      { call: (setMany, { entries, isAsync }) => setMany(sourceOf(entries, isAsync)) },
    ),
    delete: method("write", { key }, WRITE, (model, { key }) => model.remove(model.find(key)), FALSE),
    deleteMany,
    clear: method("write", {}, { ...LEASED, ...PREFIX }, (model) => model.removeAll(model.selected)),
    update: method(
      "lone-write",
      { key, next },
      { ...WRITE, ...LIFETIME },
      (model, { key, next }) => update(model, key, next),
      {
        call: (update, { key, next }, caller) => update(key, nextOf(next, caller)),
      },
    ),
    increment: method(
      "write",
      { key, by },
      { ...WRITE, ...LIFETIME },
      (model, { key, by }) => increment(model, key, by),
      {
        otherwise: Number.NaN,
      },
    ),
    touch: method(
      "write",
      { key },
      { ...WRITE, ...LIFETIME },
      (model, { key }) => model.amend(model.find(key), { lifetime: model.lifetime }),
      FALSE,
    ),
  },
  contents: (map) => [...map.keys()].map((key) => [key, map.entry(key)]),
  expectContents: (model) => model.items.map((item) => [item.key, entryOf(item)]),
  eventOf: ({ key, value, position, isDelete, isExpired }) =>
    isDelete ? { type: "delete", key, value, position, isExpired } : { type: "set", key, value, position },
};
