import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { decoded, encoded, Replicas } from "../../../../test/features/collections/replicas.ts";
import fc from "../../../../test/support/property.ts";
import { SEEDS } from "../../../../test/support/seeds.ts";
import { KIND } from "../kind-codes.ts";
import { KINDS } from "../kind-registry.ts";
import { collectionBytes, itemBytes } from "../memory-costs.ts";
import type { ListSplice, TakeItem } from "./list-operations.ts";

const COMMON = { kind: KIND.list, collection: "list" } as const;
const take = (isFirst: boolean): TakeItem => ({ ...COMMON, code: 11, isFirst });
const splice = (start: number, deleteCount: number, values: readonly unknown[], lengthMax = 0): ListSplice => ({
  ...COMMON,
  code: 12,
  lengthMax,
  start,
  deleteCount,
  values: values.map(encoded),
});

test("a list does what an array does, also after snapshots", () => {
  const index = fc.oneof(fc.integer({ min: -12, max: 12 }), fc.constantFrom(-Number.MAX_SAFE_INTEGER, 2 ** 40));
  const values = fc.array(fc.nat(99), { maxLength: 4 });
  const lengthMax = fc.constantFrom(0, 0, 1, 6);
  const step = fc.oneof(
    fc.record({ type: fc.constant("push"), value: fc.nat(99), lengthMax }),
    fc.record({ type: fc.constantFrom("pop", "shift") }),
    fc.record({ type: fc.constant("splice"), start: index, deleteCount: fc.nat(8), values, lengthMax }),
  );
  fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const replicas = new Replicas();
      const array: unknown[] = [];
      const dropOldest = (max: number): unknown => max > 0 && array.splice(0, Math.max(0, array.length - max));
      for (const one of steps) {
        if ("start" in one) {
          const answer = replicas.write([splice(one.start, one.deleteCount, one.values, one.lengthMax)]);
          deepEqual((answer as string[]).map(decoded), array.splice(one.start, one.deleteCount, ...one.values));
          if (one.values.length > 0) dropOldest(one.lengthMax);
        } else if ("value" in one) {
          array.push(one.value);
          dropOldest(one.lengthMax);
          equal(replicas.write([replicas.push("list", one.value, one.lengthMax)]), array.length);
        } else {
          const answer = replicas.write([take(one.type === "shift")]) as string | undefined;
          equal(answer && decoded(answer), one.type === "shift" ? array.shift() : array.pop());
        }
        deepEqual(replicas.values("list"), array);
      }
      replicas.check();
    }),
    { numRuns: 50 * SEEDS.length },
  );
});

test("a full group rejects a push, unless it evicts older values", () => {
  const replicas = new Replicas();
  const peer = "00".repeat(32);
  const bytesMax = collectionBytes("list", KINDS[KIND.list], 2) + 10 * itemBytes(encoded("value"));
  replicas.write([{ code: 62, kind: KIND.map, collection: "", peer, bytesMax } as never]);
  equal(replicas.write(Array(10).fill(replicas.push("list", "value"))), 10);
  equal(replicas.write([replicas.push("list", "value")]), "refused: full");
  equal(replicas.write([replicas.push("list", "other", 10)]), 10);
  equal(replicas.write([take(true)]), encoded("value"));
  equal(replicas.write([replicas.push("list", "value")]), 10);
  equal(replicas.state.bytes, bytesMax);
  replicas.check();
});

test("a conditional command applies only if the list last changed at the expected position", () => {
  const replicas = new Replicas();
  const at = (position: number) => ({ preconditions: [{ type: "whole", collection: "list", position }] as const });
  replicas.write([replicas.push("list", "a"), replicas.push("list", "b")], at(0));
  equal(replicas.write([splice(0, 1, [])], at(0)), "refused: conflict");
  deepEqual(replicas.write([splice(0, 1, [])], at(1)), [encoded("a")]);
  deepEqual(replicas.values("list"), ["b"]);
  replicas.check();
});

test("an answer that is too long is not kept for the caller", () => {
  const replicas = new Replicas();
  for (let piece = 0; piece < 2; piece++) replicas.write([replicas.push("list", "x".repeat(600_000))]);
  replicas.write([replicas.push("list", "x".repeat(600_000))]);
  equal((replicas.write([splice(0, 1, [])], { call: 8 }) as readonly unknown[]).length, 1);
  equal((replicas.write([splice(0, 2, [])], { call: 9 }) as readonly unknown[]).length, 2);
  const answers = replicas.state.clients.get(1)?.answers;
  equal("answer" in (answers?.get(8) ?? {}), true);
  deepEqual(answers?.get(9), { position: 5, isLost: true });
  replicas.check();
});

test("values that were taken are kept for their callers, and the oldest are forgotten beyond 16 MiB", () => {
  const replicas = new Replicas();
  const size = 1_000_000;
  for (let client = 1; client <= 20; client++) {
    // One command does both, because each command costs a snapshot of all kept values.
    const push = replicas.push("list", `${client}`.padStart(size));
    equal((replicas.write([push, take(true)], { client }) as string).length, size + 5);
  }
  replicas.check();
  const { clients, bytes } = replicas.state;
  equal(bytes, 0);
  const isKept = Array.from({ length: 20 }, (_, at) => "answer" in (clients.get(at + 1)?.answers.get(1) ?? {}));
  // With the seventeenth value it was too much, and half of 16 MiB was left.
  deepEqual(isKept, [...Array(9).fill(false), ...Array(11).fill(true)]);
});
