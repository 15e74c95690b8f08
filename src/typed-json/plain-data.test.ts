import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { encodeAsPlainData } from "./plain-data.ts";
import { tagged, untagged } from "./tags.ts";

const roundTrip = (value: unknown): unknown => untagged(encodeAsPlainData(value, tagged));
class Dto {}
const dto = (fields: object): Dto => Object.assign(new Dto(), fields);

test("plain data reaches the encoder as it is", () => {
  const value = { toJSON: "a field" };
  equal(
    encodeAsPlainData(value, (given) => given),
    value,
  );
});

test("an instance becomes its `toJSON()` or its fields, whose types stay", () => {
  const fields = { at: new Date(1), id: 5n, bytes: Uint8Array.of(1), tags: new Set(["a"]), note: undefined };
  const shared = dto({ id: 1 });
  for (const [value, expected] of [
    [dto({ ...fields, method: () => {} }), fields],
    [dto({ bytes: Buffer.of(1) }), { bytes: Uint8Array.of(1) }],
    [dto({ password: "secret", toJSON: () => shared }), { id: 1 }],
    [class extends Array {}.of(shared, shared), [{ id: 1 }, { id: 1 }]],
    [new URL("https://example.com/"), "https://example.com/"],
    [new (class extends Dto {})(), {}],
    [runInNewContext("new (class { at = new Date(1); ids = new Set([1]) })"), { at: new Date(1), ids: new Set([1]) }],
  ])
    deepEqual(roundTrip(value), expected);
});

test("a value that would lose its data is rejected", () => {
  const entities = Array.from({ length: 50 }, () => new Dto());
  for (const entity of entities) Object.assign(entity, { entities });
  const endless = (): Dto => dto({ toJSON: endless });
  for (const value of [
    runInNewContext("new (class { #id = 1 })"),
    runInNewContext("new (class extends (class { get id() { return 1 } }) {})"),
    Object.assign(new Error("failed"), { code: 1 }),
    Promise.resolve(1),
    new WeakMap(),
    { callback: () => {} },
    entities,
    endless(),
    dto({ toJSON: () => JSON.parse("{") }),
  ])
    throws(() => roundTrip(value), { code: "not-encodable", outcome: "not-applied" });
});
