import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { KIND } from "../kind-codes.ts";
import { KeyedCollection } from "./keyed-collection.ts";
import { FEW_KEYS, keysWithPrefix } from "./prefix-search.ts";

function add(map: KeyedCollection, key: string): void {
  const entry = { key, value: "", position: 1, lifetime: undefined };
  map.entries.set(key, entry);
  map.recordChange(undefined, entry);
}

function rooms(): KeyedCollection {
  const map = new KeyedCollection("map", KIND.map);
  for (let at = 2.5 * FEW_KEYS; at > 0; at--) add(map, `room:${at}:ada`);
  return map;
}

test("many searches share one visit of the entries, and return few keys sorted, and many in order of insertion", (t) => {
  const map = rooms();
  const expected = ["room:7:ada"];
  const visits = t.mock.method(map.entries, "values");
  for (const name of ["é", "Z", "\u{1f600}", "\uffff"]) {
    add(map, `room:7:${name}`);
    expected.push(`room:7:${name}`);
    deepEqual(keysWithPrefix(map, "room:7:"), expected.sort());
  }
  for (let room = 100; room < 300; room++) deepEqual(keysWithPrefix(map, `room:${room}:`), [`room:${room}:ada`]);
  equal(visits.mock.callCount(), 1);
  deepEqual(keysWithPrefix(map, "room:"), [...map.entries.keys()]);
});

test("the searches of a transaction's copy use the original's index, and see its changes", (t) => {
  const map = rooms();
  const visits = t.mock.method(map.entries, "values");
  const copy = map.fork();
  for (const key of ["room:7:ada", "room:8:ada"]) copy.entries.delete(key);
  for (const key of ["room:7:bob", "room:8:ada"]) add(copy, key);
  deepEqual(
    [7, 8, 9].map((room) => keysWithPrefix(copy, `room:${room}:`)),
    [["room:7:bob"], ["room:8:ada"], ["room:9:ada"]],
  );
  equal(visits.mock.callCount(), 1);
});
