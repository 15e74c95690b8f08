import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { decoded, encoded, Replicas } from "../../../../test/features/collections/replicas.ts";
import fc from "../../../../test/support/property.ts";
import type { Key } from "../../keys.ts";
import { KIND } from "../kind-codes.ts";
import type { RankingCollection } from "./ranking-collection.ts";
import type { Rank, RankedAnswer, Rerank, TakeRanked, Unrank, UnrankRange } from "./ranking-operations.ts";

const COMMON = { kind: KIND.ranking, collection: "scores" } as const;
type Plain = readonly [key: Key, value: unknown, priority: number];

const rank = (key: Key, value: unknown, priority: number, sizeMax = 0): Rank => ({
  ...COMMON,
  code: 20,
  key,
  value: encoded(value),
  priority,
  sizeMax,
});
const plain = (answer: unknown): Plain | undefined => {
  if (answer === undefined) return undefined;
  const [key, value, priority] = answer as RankedAnswer;
  return [key, decoded(value), priority];
};

function itemsOf(replicas: Replicas): readonly Plain[] {
  const ranking = replicas.state.find("scores") as RankingCollection | undefined;
  return [...(ranking?.items() ?? [])].map(({ key, value, priority }) => [key, decoded(value), priority]);
}

/** What a ranking should do, with an array that is sorted after each change. */
class SortedArray {
  items: Plain[] = [];

  set(item: Plain, sizeMax: number): Plain | undefined {
    const at = this.items.findIndex(([key]) => key === item[0]);
    if (this.items[at]?.[2] === item[2]) this.items[at] = item;
    else {
      if (at >= 0) this.items.splice(at, 1);
      // The sort is stable, so the new item is behind its equals.
      this.items = [...this.items, item].sort((a, b) => a[2] - b[2]);
    }
    return sizeMax > 0 ? this.items.splice(0, Math.max(0, this.items.length - sizeMax)).at(-1) : undefined;
  }

  delete(isDeleted: (item: Plain) => boolean): number {
    const { length } = this.items;
    this.items = this.items.filter((item) => !isDeleted(item));
    return length - this.items.length;
  }
}

test("a ranking does what a sorted array does, also after snapshots", () => {
  const key = fc.constantFrom<Key[]>("a", "b", "c", "d", "e", "f", 1, 1n);
  const priority = fc.constantFrom(-1.5, 0, 1, 2, 3);
  const step = fc.oneof(
    { weight: 4, arbitrary: fc.tuple(fc.constant("set"), key, priority, fc.constantFrom(0, 0, 1, 4)) },
    fc.tuple(fc.constant("value"), key),
    fc.tuple(fc.constant("priority"), key, priority),
    fc.tuple(fc.constant("delete"), key),
    fc.tuple(fc.constant("range"), priority, priority),
    fc.tuple(fc.constantFrom("min", "max")),
  );
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const replicas = new Replicas();
      const array = new SortedArray();
      for (const [at, [type, first, second, sizeMax]] of steps.entries()) {
        const known = array.items.find((item) => item[0] === first);
        if (type === "set") {
          const item = [first as Key, at, second as number] as const;
          const answer = replicas.write([rank(...item, sizeMax as number)]);
          deepEqual(plain(answer), array.set(item, sizeMax as number));
        } else if (type === "value" || type === "priority") {
          const change = type === "value" ? { value: encoded(at) } : { priority: second as number };
          const operation = { ...COMMON, code: 21, key: first, value: undefined, priority: undefined, ...change };
          equal(replicas.write([operation as Rerank]), known !== undefined);
          if (known !== undefined && type === "value") array.set([known[0], at, known[2]], 0);
          else if (known !== undefined) array.set([known[0], known[1], second as number], 0);
        } else if (type === "delete") {
          equal(replicas.write([{ ...COMMON, code: 22, key: first as Key } as Unrank]), known !== undefined);
          array.delete((item) => item[0] === first);
        } else if (type === "range") {
          const [from, below] = [first as number, second as number];
          const answer = replicas.write([{ ...COMMON, code: 23, from, below } as UnrankRange]);
          equal(
            answer,
            array.delete((item) => item[2] >= from && item[2] < below),
          );
        } else {
          const answer = replicas.write([{ ...COMMON, code: 24, isLowest: type === "min" } as TakeRanked]);
          deepEqual(plain(answer), type === "min" ? array.items.shift() : array.items.pop());
        }
        deepEqual(itemsOf(replicas), array.items);
      }
      replicas.check();
    }),
    { numRuns: 150 },
  );
});

test("a conditional write applies only if the key was last written at the expected position", () => {
  const replicas = new Replicas();
  replicas.write([rank("a", 1, 1)]);
  replicas.write([rank("b", 1, 1)]);
  const at = (position: number) => ({ preconditions: [replicas.precondition("scores", "a", position)] });
  equal(replicas.write([rank("a", 2, 2)], at(2)), "refused: conflict");
  equal(replicas.write([rank("a", 2, 2)], at(1)), undefined);
  // Adding "c" evicts "a".
  replicas.write([rank("c", 3, 3, 1)]);
  equal(replicas.write([rank("a", 2, 2)], at(4)), "refused: conflict");
  equal(replicas.write([rank("a", 2, 2)], at(0)), undefined);
  replicas.check();
});
