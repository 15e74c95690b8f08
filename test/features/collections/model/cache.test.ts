/**
 * Compares the writes of caches with a plain model. They have no public methods, so this test sends commands to replicas, some of which are restored from
 * snapshots along the way.
 */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import {
  type CachePut,
  clearKeys,
  deleteKey,
  KIND,
  type Operation,
  type StoredEntry,
  setBound,
  touchKey,
} from "../../../../src/collections/state/index.ts";
import { type PeerId, UniqueId } from "../../../../src/identity/index.ts";
import fc from "../../../support/property.ts";
import { SEEDS } from "../../../support/seeds.ts";
import { encoded, Replicas } from "../replicas.ts";

const MAX_BYTES = 4_000;
const LIMIT_BYTES = 3_000;

interface Entry {
  readonly map: string;
  readonly key: string;
  readonly bytes: number;
  readonly expiresAt: number | undefined;
  readonly position: number;
}

const expiresAt = fc.constantFrom(undefined, 10, 20, 30);
const key = fc.constantFrom(..."abcdefgh");
const item = fc.record({ key, length: fc.constantFrom(0, 40, 300, 900), expiresAt });
const step = fc.record({
  type: fc.constantFrom("cache", "cache", "cache", "cache", "cache", "cache", "set", "delete", "touch", "clear"),
  map: fc.constantFrom("x", "x", "y"),
  budgetBytes: fc.constantFrom(0, 1_000, 1_500, 5_000),
  items: fc.array(item, { minLength: 1, maxLength: 3 }),
});
type Step = typeof step extends fc.Arbitrary<infer S> ? S : never;

const sum = (entries: readonly Entry[]): number => entries.reduce((total, { bytes }) => total + bytes, 0);
const groupBytes = (entries: readonly Entry[]): number =>
  sum(entries) + 261 * new Set(entries.map(({ map }) => map)).size;
const evictionOrder = (a: Entry, b: Entry): number =>
  (a.expiresAt ?? 99) - (b.expiresAt ?? 99) || a.position - b.position || a.key.localeCompare(b.key);

/** The entries after a step and the keys that it evicts, or the reason for its rejection. */
function predict(before: readonly Entry[], { type, map, budgetBytes, items }: Step, position: number) {
  let entries = before;
  const evicted: string[] = [];
  const isEvicting = type === "cache" && budgetBytes > 0;
  const own = (): Entry[] => entries.filter((one) => one.map === map);
  for (const { key, length, expiresAt } of items) {
    const old = own().find((one) => one.key === key);
    if (type === "touch") entries = entries.map((one) => (one === old ? { ...one, expiresAt } : one));
    else entries = entries.filter((one) => (type === "clear" ? one.map !== map : one !== old));
    if (type !== "cache" && type !== "set") continue;
    const candidates = own().sort(evictionOrder);
    entries = [...entries, { map, key, bytes: 171 + encoded("v".repeat(length)).length, expiresAt, position }];
    while (isEvicting && (sum(own()) > budgetBytes || groupBytes(entries) > LIMIT_BYTES)) {
      const victim = candidates.shift();
      if (victim === undefined) return "refused: reserved";
      entries = entries.filter((one) => one !== victim);
      evicted.push(victim.key);
    }
  }
  const limit = Math.max(groupBytes(before), type === "cache" ? LIMIT_BYTES : MAX_BYTES);
  if (groupBytes(entries) > limit) return type === "cache" ? "refused: reserved" : "refused: full";
  return { entries, evicted };
}

function operationsOf(replicas: Replicas, { type, map, budgetBytes, items }: Step): (Operation | CachePut)[] {
  return items.map(({ key, length, expiresAt }) => {
    const lifetime = expiresAt === undefined ? undefined : { expiresAt };
    if (type === "clear") return clearKeys(KIND.map, map);
    if (type === "delete") return deleteKey(KIND.map, map, key);
    if (type === "touch") return touchKey(KIND.map, map, key, lifetime);
    const put = replicas.put(map, key, "v".repeat(length), lifetime);
    return type === "set" ? put : { ...put, code: 6, budgetBytes };
  });
}

function run(steps: readonly Step[]): void {
  const replicas = new Replicas();
  replicas.write([setBound(UniqueId.from("voter") as PeerId, MAX_BYTES)]);
  let entries: readonly Entry[] = [];
  for (const one of steps) {
    replicas.state.changes = [];
    const answer = replicas.write(operationsOf(replicas, one));
    const expected = predict(entries, one, replicas.position);
    let dropped: string[] = [];
    if (typeof expected === "string") {
      equal(answer, expected);
      const written = one.type === "cache" && one.budgetBytes > 0 ? one.items.map(({ key }) => key) : [];
      dropped = [...new Set(written)].filter((key) => entries.some((old) => old.map === one.map && old.key === key));
      entries = entries.filter(({ map, key }) => map !== one.map || !dropped.includes(key));
    } else entries = expected.entries;
    if (one.type === "cache") {
      const removed = replicas.state.changes.filter(({ after }) => after === undefined);
      const keys = removed.map(({ before }) => (before as StoredEntry).key);
      deepEqual(keys, typeof expected === "string" ? dropped : expected.evicted);
    }
    deepEqual(
      ["x", "y"].flatMap((map) => replicas.entries(map).map(([key, , at]) => `${map} ${key} ${at}`)).sort(),
      entries.map(({ map, key, position }) => `${map} ${key} ${position}`).sort(),
    );
    equal(replicas.state.bytes, groupBytes(entries));
  }
  replicas.check();
}

test("caches reject and evict as the model does, on every replica", () => {
  fc.assert(fc.property(fc.array(step, { minLength: 40, maxLength: 40 }), run), { numRuns: 12 * SEEDS.length });
});
