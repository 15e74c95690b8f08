import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { Replicas } from "../../../test/features/collections/replicas.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { Operation } from "./command-types.ts";
import { KIND } from "./kind-codes.ts";
import { setBound, stayInLine } from "./maintenance-operations.ts";

const remove = (collection: string, key: string): Operation =>
  ({ code: 2, kind: KIND.map, collection, key }) as Operation;
const add = (key: string, by: number, lifetime?: object): Operation =>
  ({ code: 4, kind: KIND.map, collection: "map", key, by, lifetime }) as Operation;
const expire = (key: string): Operation => ({ code: 60, kind: KIND.map, collection: "map", key }) as Operation;

test("entries keep their order, and each write has a position", () => {
  const replicas = new Replicas();
  for (const key of ["b", "a", "c"]) equal(replicas.write([replicas.put("map", key, key)]), true);
  equal(replicas.write([remove("map", "b")]), true);
  equal(replicas.write([remove("map", "b")]), false);
  replicas.write([replicas.put("map", "a", "again"), replicas.put("map", "b", 1)]);
  deepEqual(replicas.entries("map"), [
    ["a", "again", 6],
    ["c", "c", 3],
    ["b", 1, 6],
  ]);
  replicas.check();
});

test("a command whose preconditions are no longer true has no effect", () => {
  const replicas = new Replicas();
  replicas.write([replicas.put("map", "a", 1)]);
  const write = (position: number) =>
    replicas.write([replicas.put("map", "a", 2), replicas.put("map", "b", 2)], {
      preconditions: [replicas.precondition("map", "a", position)],
    });
  equal(write(0), "refused: conflict");
  deepEqual(replicas.entries("map"), [["a", 1, 1]]);
  equal(write(1), true);
  equal(
    replicas.write([remove("map", "b")], { preconditions: [{ type: "whole", collection: "map", position: 1 }] }),
    "refused: conflict",
  );
  equal(
    replicas.write([remove("map", "b")], { preconditions: [{ type: "whole", collection: "map", position: 3 }] }),
    true,
  );
  replicas.check();
});

test("a conditional write that had to wait and comes too late blocks no other call", () => {
  const replicas = new Replicas();
  const put = (value: number, more: Parameters<Replicas["write"]>[1]) =>
    replicas.write([replicas.put("map", "a", value)], more);
  put(1, {});
  const preconditions = [replicas.precondition("map", "a", 0)];
  // The first client has had two conflicts, and takes a place. The second one waits behind it.
  equal(put(2, { client: 2, call: 1, first: 1, isRepeated: true, preconditions }), "refused: conflict");
  equal(put(3, { client: 3, call: 1, first: 1, preconditions }), "refused: in-line");
  equal(put(2, { client: 2, call: 2, first: 1, isRepeated: true }), true);
  equal(put(3, { client: 3, call: 2, first: 1, preconditions }), "refused: conflict");
  equal(put(4, { client: 4, call: 1, first: 1 }), true);
  replicas.check();
});

test("the wait queue is the same on a replica that restored a snapshot taken while it was empty", () => {
  const replicas = new Replicas();
  const preconditions = [replicas.precondition("map", "a", 9_999)];
  for (const client of [2, 3]) {
    equal(replicas.write([], { client, first: 1, isRepeated: true, preconditions }), "refused: conflict");
    replicas.check();
    equal(replicas.write([replicas.put("map", "a", 1)], { client, first: 1 }), true);
  }
});

test("a due key is gone for writes at once, and for reads once it is removed", () => {
  const replicas = new Replicas();
  replicas.write([replicas.put("map", "a", 1, { ttlMs: 100 })]);
  replicas.timeMs += 99;
  equal(replicas.write([expire("a")]), true);
  equal(replicas.entries("map").length, 1);
  replicas.timeMs += 1;
  equal(
    replicas.write([replicas.put("map", "a", 2)], { preconditions: [replicas.precondition("map", "a", 1)] }),
    "refused: conflict",
  );
  deepEqual(replicas.entries("map"), []);
  replicas.check();
});

test("adding keeps the lifetime of the key", () => {
  const replicas = new Replicas();
  equal(replicas.write([add("a", 1, { ttlMs: 100 })]), 1);
  replicas.timeMs += 60;
  equal(replicas.write([add("a", 2.5, { ttlMs: 100 })]), 3.5);
  replicas.timeMs += 60;
  equal(replicas.write([add("a", 1)]), 1);
  replicas.check();
});

test("after its second conflict, a call gets priority on its key", () => {
  const replicas = new Replicas();
  replicas.write([replicas.put("map", "a", 1)]);
  const stale = { client: 2, first: 1, preconditions: [replicas.precondition("map", "a", 0)] };
  const put = [replicas.put("map", "a", "mine")];
  equal(replicas.write(put, { ...stale }), "refused: conflict");
  equal(replicas.write([replicas.put("map", "a", 2)]), true);
  equal(replicas.write(put, { ...stale, isRepeated: true }), "refused: conflict");
  equal(replicas.write([replicas.put("map", "a", 3)]), "refused: in-line");
  equal(replicas.write([replicas.put("map", "other", 3)]), true);
  equal(
    replicas.write(put, { ...stale, isRepeated: true, preconditions: [replicas.precondition("map", "a", 3)] }),
    true,
  );
  // A call that was sent to the line has a place there, and tries again.
  equal(replicas.write([replicas.put("map", "a", 4)]), "refused: in-line");
  equal(replicas.write([replicas.put("map", "a", 3)], { first: 3 }), true);
  replicas.check();
});

test("a call that does not use its turn loses it", () => {
  const replicas = new Replicas();
  replicas.write([replicas.put("map", "a", 1)]);
  const preconditions = [replicas.precondition("map", "a", 0)];
  equal(replicas.write([], { client: 2, preconditions, isRepeated: true }), "refused: conflict");
  equal(replicas.write([replicas.put("map", "a", 3)]), "refused: in-line");
  replicas.timeMs += 1_000;
  equal(replicas.write([replicas.put("map", "a", 3)], { first: 2 }), true);
  replicas.check();
});

test("a queued call keeps its place by sending keep-alives, and loses it when it gives up", () => {
  const replicas = new Replicas();
  const waits = (client: number) =>
    replicas.write([], { client, isRepeated: true, preconditions: [replicas.precondition("map", "a", 9)] });
  const put = (client: number) => replicas.write([replicas.put("map", "a", client)], { client, first: 1 });
  equal(waits(2), "refused: conflict");
  equal(put(3), "refused: in-line");
  equal(put(4), "refused: in-line");
  replicas.write([stayInLine(1, 0)], { client: 2 });
  for (let second = 0; second < 5; second++) {
    replicas.timeMs += 900;
    replicas.write([stayInLine(1, 9_000)], { client: 4 });
  }
  // Client 3 was silent, and so it has lost its place to client 4.
  equal(put(3), "refused: in-line");
  equal(put(4), true);
  equal(put(3), true);
  replicas.check();
});

test("places of a dead process block no call for long, wherever they are in the line", () => {
  const replicas = new Replicas();
  const preconditions = (...keys: string[]) => keys.map((key) => replicas.precondition("map", key, 9_999));
  equal(replicas.write([], { client: 2, isRepeated: true, preconditions: preconditions("a") }), "refused: conflict");
  equal(
    replicas.write([], { client: 2, isRepeated: true, preconditions: preconditions("a", "b") }),
    "refused: conflict",
  );
  equal(replicas.write([replicas.put("map", "b", 1)], { first: 1 }), "refused: in-line");
  replicas.timeMs += 1_500;
  equal(replicas.write([replicas.put("map", "b", 1)], { first: 1 }), "refused: in-line");
  replicas.timeMs += 1_500;
  equal(replicas.write([replicas.put("map", "b", 1)], { first: 1 }), true);
  replicas.check();
});

test("a collection's name is not confused with one that spells its UTF-8 bytes", () => {
  const replicas = new Replicas();
  const [short, long] = ["\u00e9", "\u00c3\u00a9"];
  for (const name of [long, short, long, short]) replicas.write([replicas.put(name, "k", name)]);
  deepEqual(
    [short, long].map((name) => replicas.entries(name).map(([, value]) => value)),
    [[short], [long]],
  );
  replicas.check();
});

test("a command cannot use one name for two kinds", () => {
  const replicas = new Replicas();
  const set = { ...replicas.put("new", "k", null), kind: KIND.set } as Operation;
  equal(replicas.write([replicas.put("new", "k", 1), set]), "refused: kind");
  const addToText = [replicas.put("new", "k", "text"), { ...add("k", 1), collection: "new" } as Operation];
  equal(replicas.write(addToText), "refused: not-a-number");
  // Version 1 checks an increment only against the state before the command.
  const released = new Replicas();
  released.version = 1;
  equal(released.write(addToText), 1);
  released.check();
  replicas.check();
});

test("only the results that a client has not received are kept", () => {
  const replicas = new Replicas();
  for (let call = 1; call <= 5; call++) replicas.write([add("a", 1)], { call });
  replicas.write([add("a", 1)], { call: 6, settled: 4, doubtful: [2] });
  const calls = replicas.state.clients
    .get(1)
    ?.answers.items()
    .map(([call]) => call);
  deepEqual(calls, [2, 5, 6]);
  replicas.check();
});

test("an overdue leased key stays until the leader expires it", () => {
  const replicas = new Replicas();
  replicas.write([replicas.put("map", "a", "mine", { leaseMs: 5_000 })], { client: 2 });
  replicas.timeMs += 60_000;
  const other = [replicas.put("map", "a", "theirs")];
  // After an outage others may be heard before the process that has the key.
  equal(replicas.write(other, { preconditions: [replicas.precondition("map", "a", 0)] }), "refused: conflict");
  equal(replicas.write([expire("a")]), true);
  equal(replicas.write(other, { preconditions: [replicas.precondition("map", "a", 0)] }), true);
  replicas.check();
});

test("releasing a lock or a leased key is never rejected, even for the wrong kind of collection", () => {
  const replicas = new Replicas();
  replicas.write([replicas.put("map", "a", 1)]);
  const release = { code: 31, kind: KIND.locks, collection: "map", key: "a", number: 1 } as Operation;
  const end = { code: 32, kind: KIND.set, collection: "map", key: "a" } as Operation;
  equal(replicas.write([release, end, replicas.put("map", "b", 2)]), true);
  equal(replicas.write([{ ...replicas.put("map", "b", 3), kind: KIND.set } as Operation]), "refused: kind");
  replicas.check();
});

test("in version 1, a command that writes a key twice cannot grow beyond the bound", () => {
  const replicas = new Replicas();
  replicas.version = 1;
  const big = "v".repeat(900);
  for (const key of ["a", "b", "c"]) equal(replicas.write([replicas.put("map", key, big)]), true);
  replicas.write([setBound(UniqueId.from("ada") as PeerId, replicas.state.bytes + 125)]);
  equal(replicas.write([replicas.put("map", "d", big)]), "refused: full");
  const trick = [replicas.put("map", "a", ""), replicas.put("map", "a", big), replicas.put("map", "d", big)];
  equal(replicas.write(trick), "refused: full");
  equal(replicas.write([replicas.put("map", "a", ""), replicas.put("map", "d", big)]), true);
  equal(replicas.write([remove("map", "d"), replicas.put("map", "b", big)]), true);
  equal(replicas.write([replicas.put("map", "a", big, { ttlMs: 5 })]), "refused: full");
  replicas.check();
});

test("a call that tries again keeps its place before the others, also in a copy", () => {
  const replicas = new Replicas();
  const put = (client: number) => replicas.write([replicas.put("map", "a", client)], { client, first: 1 });
  const conflict = () =>
    replicas.write([], {
      client: 1,
      first: 1,
      isRepeated: true,
      preconditions: [replicas.precondition("map", "a", 9)],
    });
  equal(conflict(), "refused: conflict");
  equal(put(2), "refused: in-line");
  equal(conflict(), "refused: conflict");
  // The turn of the first call lasts a second. Then the second one has it.
  const answers = [];
  for (let count = 0; count < 12; count++) {
    replicas.timeMs += 200;
    answers.push(put(3));
  }
  equal(answers.indexOf(true), 9);
  replicas.check();
});
