import { deepEqual, equal, fail, ok } from "node:assert/strict";
import { test } from "node:test";
import fc from "../../../../test/support/property.ts";
import type { Key } from "../../keys.ts";
import { KeyMap, SMALL_SIZE_MAX, textOfKey } from "./key-map.ts";

test("keys are told apart as in a Map", () => {
  const keys: Key[] = [1, "1", 1n, "", "\0n1", "\0t\0n1", -1.5, 10n ** 30n, "\0b1", "n1"];
  const map = new KeyMap<{ key: Key }>();
  for (const key of keys) map.set(key, { key });
  deepEqual([...map.keys()], keys);
  for (const key of keys) equal(map.get(key)?.key, key);
  equal(map.delete("1"), true);
  deepEqual([map.get("1"), map.get(1)?.key, map.size], [undefined, 1, keys.length - 1]);
});

test("no number is looked up by a hash that others can compute", () => {
  for (const key of [0, 7, 2 ** 40, 0.5, 7n]) equal(typeof textOfKey(key), "string");
  equal(textOfKey("7"), "7");
});

interface Item {
  readonly key: Key;
}

function keyOf(number: number): Key {
  return [`key-${number}`, number, BigInt(number), `\0n${number - 2}`][number % 4] as Key;
}

/** A `KeyMap` and a `Map` that get the same changes. */
class Twins {
  readonly map = new KeyMap<Item>();
  readonly model = new Map<Key, Item>();
  readonly #iterators: (readonly [Iterator<Item>, Iterator<Item>])[] = [];

  set(key: Key): void {
    const item = { key };
    this.map.set(key, item);
    this.model.set(key, item);
  }
  delete(key: Key): void {
    equal(this.map.delete(key), this.model.delete(key));
  }
  /** Starts an iterator, which stays open during later changes. */
  open(count: number): void {
    this.#iterators.push([this.map.values(), this.model.values()]);
    this.advance(this.#iterators.length - 1, count);
  }
  advance(number: number, count: number): void {
    const [ours, theirs] = this.#iterators[number % this.#iterators.length] ?? fail();
    for (let left = count; left > 0; left--) equal(ours.next().value, theirs.next().value);
  }
  check(): void {
    equal(this.map.size, this.model.size);
    this.open(0);
    for (const number of this.#iterators.keys()) this.advance(number, this.model.size + 1);
  }
}

function areSame(ours: Iterable<Item>, theirs: readonly Item[]): boolean {
  const items = [...ours];
  return items.length === theirs.length && items.every((item, at) => item === theirs[at]);
}

test("a map that grows large and shrinks again behaves like a Map, also for open iterators and captures", () => {
  const numbers = fc.nat(SMALL_SIZE_MAX + 4_000);
  const step = fc.record({
    action: fc.constantFrom("set", "delete", "delete", "advance"),
    from: numbers,
    count: fc.nat(2_500),
    stride: fc.integer({ min: 1, max: 3 }),
  });
  const steps = fc.array(step, { minLength: 60, maxLength: 60 });
  const property = fc.property(steps, fc.nat(SMALL_SIZE_MAX - 2), (changes, visited) => {
    const twins = new Twins();
    for (let number = 0; number < SMALL_SIZE_MAX - 1; number++) twins.set(keyOf(number));
    for (const count of [0, visited, SMALL_SIZE_MAX - 1]) twins.open(count);
    twins.delete(keyOf(0));
    for (const key of ["a", "b", "c"]) twins.set(key);
    const captures: (readonly [Iterable<Item>, Item[]])[] = [];
    for (const [at, { action, from, count, stride }] of changes.entries()) {
      if (at % 25 === 0) captures.push([twins.map.capture(), [...twins.model.values()]]);
      if (action === "advance") twins.advance(from, count);
      for (let done = 0; done < count && action !== "advance"; done++) {
        const key = keyOf(from + done * stride);
        if (done % 2 === 0) equal(twins.map.get(key), twins.model.get(key));
        twins[action](key);
      }
    }
    twins.open(100);
    for (const [at, key] of [...twins.model.keys()].entries()) {
      equal(twins.map.get(key), twins.model.get(key));
      if (at % 50 !== 0) twins.delete(key);
    }
    twins.set("last");
    twins.check();
    twins.open(10);
    for (const map of [twins.map, twins.model]) map.clear();
    equal(twins.map.get("last"), undefined);
    twins.set("last");
    twins.check();
    for (const [ours, theirs] of captures) ok(areSame(ours, theirs) && areSame(ours, theirs));
  });
  fc.assert(property, { numRuns: 2, endOnFailure: true });
});

test("a large map rehashes only a small part of its keys at a time, however similar they are", () => {
  const map = new KeyMap<Item>();
  const size = 2 * SMALL_SIZE_MAX;
  for (let number = 0; number < size; number++) map.set(number * 2 ** 32, { key: number * 2 ** 32 });
  equal(map.size, size);
  ok(map.tableSizeMax < size / 32, `${map.tableSizeMax}`);
});
