import { deepEqual, equal, match, throws } from "node:assert/strict";
import { test } from "node:test";
import { decodeMessagePack, encodeMessagePack } from "../../wire/index.ts";
import { defineClassMachine } from "./class-machine.ts";
import { defineMachine, type MachineParts, NoOp } from "./define.ts";
import type { Migrations } from "./migrations.ts";
import { plainChunks } from "./plain/plain-chunks.ts";
import { runtimeOf } from "./runtime.ts";

type State = Record<string, unknown>;
type Parts = MachineParts<State, never, unknown>;

/** Starts a build whose `state()` is `initial`, from a snapshot if there is one. */
function start(initial: State, chunks?: Iterable<unknown>, parts: Parts = {}, version = 1) {
  const queries = { all: (state: State) => state };
  const runtime = runtimeOf(defineMachine("till", { ...parts, state: () => ({ ...initial }), commands: {}, queries }));
  const instance = runtime.create();
  const intake = runtime.intake();
  for (const chunk of chunks ?? []) intake.add(decodeMessagePack(encodeMessagePack(chunk, 2).bytes, 2));
  const report = chunks && instance.restore?.(intake, version);
  return { ...report, state: instance.query("all") as State, snapshot: () => [...(instance.snapshot?.(1) ?? [])] };
}

const migrated = (migrations: Migrations): State =>
  start({ a: {} }, start({ a: {} }).snapshot(), { version: 2, migrations }).state;

test("a new field gets its initial value, in the place that a replay gives it", () => {
  const old = start({ b: 0, d: 0 });
  Object.assign(old.state, { b: 5, key: 6 });
  const { state, warning } = start({ a: 1, b: 0, c: 2, d: 0, e: 3 }, old.snapshot());
  equal(JSON.stringify(state), '{"a":1,"b":5,"c":2,"d":0,"e":3,"key":6}');
  equal(warning, undefined);
});

test("a deleted key stays deleted, even across a build that does not have it", () => {
  const first = start({ a: 0, gift: 1 });
  delete first.state.gift;
  const second = start({ a: 0 }, first.snapshot());
  deepEqual(start({ a: 0, gift: 1, b: 2 }, second.snapshot()).state, { a: 0, b: 2 });
});

test("a snapshot without a list of fields only warns, and later fields work again", () => {
  const old = start({ a: 0, b: 1 }, plainChunks({ a: 5 }));
  deepEqual([old.state, old.wantsSnapshot], [{ a: 5 }, undefined]);
  match(old.warning ?? "", /lacks the field `b`/);
  deepEqual(start({ a: 0, b: 1, c: 2 }, old.snapshot()).state, { a: 5, c: 2 });
});

test("a rename without a migration warns", () => {
  match(start({ b: 0 }, start({ a: 0 }).snapshot()).warning ?? "", /gained the field `b`.*the field `a`/);
});

test("only the migrations after the snapshot's version run, in order and before new fields are added", () => {
  const migrations: Migrations = { 4: ({ a }) => ({ b: `${a}4` }), 2: (s) => (s.a += 2), 3: (s) => (s.a += 3) };
  const next = start({ b: "", c: 1 }, start({ a: "v" }).snapshot(), { version: 5, migrations }, 2);
  deepEqual([next.state, next.warning], [{ b: "v34", c: 1 }, undefined]);
  equal(start({ a: "again", b: "", c: 1 }, next.snapshot()).state.a, "again");
});

test("a migration cannot read the clock or random numbers", () => {
  const globals = [Date, Math.random];
  for (const read of [() => Date.now(), () => new Date(), () => Date(), () => Math.random()])
    throws(() => migrated({ 2: () => ({ a: read() }) }), /migrations\.2.* must not read/);
  deepEqual([Date, Math.random], globals);
  deepEqual(migrated({ 2: () => ({ a: new Date(5) }) }), { a: new Date(5) });
});

test("a value that a migration returns by accident does not become the state", () => {
  throws(() => migrated({ 2: (state) => (state.a.tags = {}) }), /returned a part of the state/);
  throws(() => migrated({ 2: (state) => Object.keys(state) }), /same kind of value/);
  throws(() => migrated({ 2: (state) => Promise.resolve(state) }), /must be synchronous/);
});

test("invalid migrations are rejected when the state machine is defined", () => {
  const step = () => {};
  for (const migrations of [[step], null, { 1: step }, { 3: step }, { two: step }, { 2: 2 }, { 2: async () => {} }])
    throws(() => start({}, undefined, { version: 2, migrations: migrations as Migrations }), { code: "bad-option" });
});

const custom: Parts = { version: 2, snapshot: (state) => [state], restore: (chunks) => ({ got: [...chunks] }) };
const create = () => ({ apply: (_command: unknown) => 0, query: () => 0, snapshot: () => [], restore() {} });

test("a plain snapshot goes to a migration, and never to `restore`", () => {
  for (const chunks of [start({ a: 1 }).snapshot(), [...plainChunks({ a: 1 })]]) {
    throws(() => start({ a: 0 }, chunks, custom), /add a function to `migrations`/);
    deepEqual(start({ a: 0 }, chunks, { ...custom, migrations: { 2: () => {} } }).state, { a: 1 });
    const instance = runtimeOf(defineClassMachine("till", create, { commands: "unnamed" })).create();
    throws(() => instance.restore?.(chunks, 1), /cannot read the snapshot/);
  }
});

test("an application's chunks reach `restore` even if they resemble plain pieces", () => {
  for (const text of ["[]", "[[0,1],[2]]", "[[0,0],[2,7]]", '[[0,0],[1,["a",1]],[2,["a"]]]'])
    deepEqual(start({}, JSON.parse(text), custom).state, { got: JSON.parse(text) });
});

test("only an application's state machine checks its replay", () => {
  deepEqual(
    [runtimeOf(NoOp).checksReplay, runtimeOf(defineClassMachine("till", create, { commands: "unnamed" })).checksReplay],
    [false, true],
  );
});
