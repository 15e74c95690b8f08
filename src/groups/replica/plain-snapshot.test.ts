import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { incarnation } from "../../../test/support/groups/kit.ts";
import fc from "../../../test/support/property.ts";
import { SEEDS } from "../../../test/support/seeds.ts";
import { type Random, SeededRandom } from "../../env/index.ts";
import { SessionTable } from "../log/session-table.ts";
import { comparedChunks, plainChunks } from "../machine/plain/plain-chunks.ts";
import { encodeSnapshot, type StateReading } from "./snapshot-format.ts";

function encode(chunks: Iterable<unknown>, reading?: StateReading, format = 2): Buffer {
  const place = { incarnation: incarnation("ada"), position: 1, timeMs: 1, openIndex: 2, establishedIndex: 3 };
  const machine = { name: "any", version: 1 };
  const facts = { ...place, origins: [], agreed: { format, version: 1, commands: [] }, machine };
  return Buffer.concat([...encodeSnapshot(facts, new SessionTable(), chunks, reading)]);
}

const COPYING: StateReading = { mayCopy: () => true, onRead: () => {} };

/** Plain data of every kind, with about `size` values. Many containers are just below or above the size of a piece. */
function randomValue(random: Random, size: number): unknown {
  const pick = <T>(...choices: readonly T[]): T => choices[random.below(choices.length)] as T;
  const text = (): string => "x".repeat(pick(0, 1, 5, 62, 64, 300));
  if (size < 2) {
    return pick<() => unknown>(
      text,
      () => random.uint32(),
      () => pick<unknown>(null, undefined, true, -0, Number.NaN, 0.5, 2n ** 70n, "\ud800"),
      () => pick<unknown>(new Date(random.uint32()), [], {}, new Map(), new Set()),
      () =>
        pick<unknown>(Buffer.from(text()), Float32Array.of(1), new ArrayBuffer(70), new DataView(new ArrayBuffer(2))),
    )();
  }
  const length = Math.min(Math.floor(size), pick(1, 2, 5, 20, 60 + random.below(70), 255 + random.below(4)));
  const items = Array.from({ length }, () => randomValue(random, (size - 1) / length));
  const record = (): object => Object.fromEntries(items.map((item, at) => [text() + at, item]));
  const sparse = (): object => Object.fromEntries(items.map((item, at) => [3 * at, item]));
  return pick<() => unknown>(
    () => items,
    () => Object.assign(new Array(random.below(300)), sparse()),
    record,
    () => Object.setPrototypeOf(record(), null),
    () => new Map(items.map((item, at) => [pick<unknown>(at, text() + at, { at }), item])),
    () => new Set(items),
  )();
}

function randomState(seed: number): object {
  const random = new SeededRandom(seed);
  const shared = randomValue(random, 100);
  return { shared, again: shared, rest: randomValue(random, random.below(1_000)) };
}

/** Changes every object that is reachable from a value. */
function overwrite(value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  if (value instanceof Date) value.setTime(-1);
  else if (value instanceof ArrayBuffer) new Uint8Array(value).fill(7);
  else if (ArrayBuffer.isView(value)) new Uint8Array(value.buffer, value.byteOffset, value.byteLength).fill(7);
  else if (value instanceof Map || value instanceof Set) {
    overwrite([...value]);
    if (value instanceof Map) value.set("changed", 1);
    else value.add("changed");
  } else {
    Object.values(value).forEach(overwrite);
    Object.assign(value, { 0: "changed" });
  }
}

describe("the snapshot of a plain state", () => {
  it("has the bytes that 0.8.0 writes, apart from the places of objects without a prototype", () => {
    const hash = createHash("sha256");
    for (let seed = 1; seed <= 100; seed++) {
      const state = randomState(seed);
      const bytes = encode(comparedChunks(state), COPYING);
      hash.update(bytes);
      ok(encode(plainChunks(structuredClone(state))).equals(bytes));
    }
    equal(hash.digest("hex"), "df6598f823142f59452ef49796d7bb6c7a1654ded4b3f3d3d661aa35ca779050");
  });

  it("has the same bytes however much of it is copied, and whatever changes after it is read", () => {
    const property = fc.property(fc.nat(), fc.nat(60), (seed, copiesMax) => {
      const state = randomState(seed);
      const expected = encode(plainChunks(state));
      let copies = 0;
      const reading = { mayCopy: () => copies++ < copiesMax, onRead: () => overwrite(state) };
      ok(encode(plainChunks(state), reading).equals(expected));
      ok("0" in state);
    });
    fc.assert(property, { numRuns: 50 * SEEDS.length });
  });

  it("reports the path of a value that cannot be encoded, even while it is copied", () => {
    const ring: unknown[] = [];
    ring.push(ring);
    const message = /state\.orders\[1\]\.bad/;
    const chunksWith = (bad: unknown) => plainChunks({ orders: [1, { bad }] });
    for (const bad of [/a/, () => 1, Symbol(), ring, JSON.parse('{"__proto__":1}')])
      throws(() => encode(chunksWith(bad), COPYING), { code: "not-encodable", message });
    throws(() => encode(chunksWith(new Set()), COPYING, 1), { code: "not-encodable", message });
  });

  it("lists the keys of a large object once, and reports its path", () => {
    let listings = 0;
    const ownKeys = (target: object): string[] => {
      listings++;
      return Object.keys(target);
    };
    const balances = new Proxy({ ...new Array(100_000).fill(0) }, { ownKeys });
    const reports: unknown[] = [];
    encode(plainChunks({ first: 1, bank: { balances } }), { ...COPYING, onRead: (large) => reports.push(large) });
    deepEqual([listings, reports], [1, [{ path: "state.bank.balances", keys: 100_000 }]]);
  });
});
