import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { it } from "node:test";
import { runInNewContext } from "node:vm";
import { SeededRandom } from "../../../../src/env/index.ts";
import { StateFreezer } from "../../../../src/groups/machine/plain/frozen-state.ts";
import { fromPlainChunks, plainChunks } from "../../../../src/groups/machine/plain/plain-chunks.ts";
import { contentDigest } from "../../../../src/groups/replica/content-digest.ts";
import { encodeMessagePack } from "../../../../src/wire/index.ts";
import { SEEDS } from "../../../support/seeds.ts";
import { RandomValues, REACHES, runRandomCommand } from "./random-states.ts";

const RUNS_PER_SEED = 10;

const encoded = (chunk: unknown): string => Buffer.from(encodeMessagePack(chunk, 2).bytes).toString("base64");
const snapshotOf = (state: object): string => Array.from(plainChunks(state), encoded).join();
const mapOf = (size: number) => new Map(Array.from({ length: size }, (_, id) => [id, { id }]));

function digestOf(state: object): number {
  for (const steps = contentDigest(state); ; ) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}

/** Commands change a state and its twin. Two snapshots of the state start at different moments, and are read between the commands. */
function run(seed: string, used: Set<PropertyKey>): void {
  const [state, twin] = [0, 1].map(() => new RandomValues(new SeededRandom(1, seed)).state()) as [object, object];
  const [random, freezer] = [new SeededRandom(1, seed, "pace"), new StateFreezer()];
  let count = 0;
  const runCommands = (): void => {
    for (let left = random.below(12); left > 0; left--) {
      const commandRandom = (number = count) => new SeededRandom(1, seed, `command ${number}`);
      freezer.runCommand(() => runRandomCommand(state, commandRandom(), used));
      runRandomCommand(twin, commandRandom(count++), new Set());
    }
  };
  const readings = [0, 1].map((which) => {
    const frozen = freezer.freeze(state, which === 1 && random.below(3) === 0);
    const reading = { frozen, expected: snapshotOf(twin), digest: digestOf(twin), chunks: plainChunks(frozen.root) };
    runCommands();
    return { ...reading, read: [] as string[] };
  });
  while (readings.length > 0) {
    runCommands();
    const at = random.below(readings.length);
    const { frozen, expected, digest, chunks, read } = readings[at] as (typeof readings)[number];
    const next = chunks.next();
    if (next.done !== true) {
      read.push(encoded(next.value));
      continue;
    }
    ok(read.join() === expected, `seed ${seed}: the snapshot differs from a paused one`);
    equal(digestOf(frozen.root), digest, `seed ${seed}`);
    frozen.release();
    readings.splice(at, 1);
  }
  ok(snapshotOf(state) === snapshotOf(twin), `seed ${seed}: the freeze has changed what commands do`);
  equal(freezer.isActive, false);
}

it("a frozen state has the bytes of a paused one, whatever random commands do meanwhile", () => {
  const used = new Set<PropertyKey>();
  for (const seed of SEEDS) for (let at = 0; at < RUNS_PER_SEED; at++) run(`${seed}/${at}`, used);
  const others = ["constructor", "set", "has", "delete", "clear", "size", Symbol.toStringTag];
  deepEqual(new Set([...used, ...others]), new Set(Reflect.ownKeys(Map.prototype)));
});

it("each way to get a key or a value from a Map saves it first", () => {
  for (const [name, reach] of REACHES) {
    for (const at of [0, 1]) {
      const all = new Map<unknown, unknown>([...mapOf(200)].map(([id, value]) => [id === 1 ? id : { id }, value]));
      const [expected, freezer] = [snapshotOf({ all }), new StateFreezer()];
      const frozen = freezer.freeze({ all });
      freezer.runCommand(() => Object.assign(Object(reach(all, 1, at)), { id: "changed" }));
      ok(snapshotOf(frozen.root) === expected, String(name));
    }
  }
});

it("a guarded Map behaves as always, and keeps no trace", () => {
  const [all, freezer] = [mapOf(200), new StateFreezer()];
  const first = all.get(0);
  const frozen = freezer.freeze({ all });
  freezer.runCommand(() => {
    equal(all.get(0), first);
    deepEqual([structuredClone(all), all, Object.keys(all)], [mapOf(200), mapOf(200), []]);
    const values = all.values();
    for (const _ of values) break;
    deepEqual([values.next().value, String(values)], [{ id: 1 }, "[object Map Iterator]"]);
    throws(() => all.forEach(7 as never), TypeError);
  });
  frozen.release();
  deepEqual(Reflect.ownKeys(all), []);
  throws(() => snapshotOf(frozen.root), /no longer frozen/);
});

it("a state is not frozen if it is mostly outside of Maps, is not plain data, or has a Map that cannot be guarded", () => {
  const withNewMethod =
    "Map.prototype.first = function () {}; new Map(Array.from({ length: 200 }, (_, id) => [id, 0]))";
  const circular: Record<string, unknown> = {};
  circular["self"] = circular;
  const guardable = mapOf(200);
  for (const value of [
    [...mapOf(50_000).values()],
    /a/,
    circular,
    Object.freeze(mapOf(200)),
    runInNewContext(withNewMethod),
  ])
    ok(new StateFreezer().freeze({ guardable, value }).abortReason);
  deepEqual(Reflect.ownKeys(guardable), []);
  equal(
    new StateFreezer().freeze({ value: runInNewContext(withNewMethod.replace(/^.*?;/, "")) }).abortReason,
    undefined,
  );
});

it("a command that reads too much runs as usual and aborts the freeze, but a query does not", () => {
  const [all, freezer] = [mapOf(50_000), new StateFreezer()];
  const frozen = freezer.freeze({ all });
  deepEqual([[...all.values()].length, frozen.abortReason !== undefined], [all.size, false]);
  deepEqual([freezer.runCommand(() => [...all.values()]).length, frozen.abortReason !== undefined], [all.size, true]);
  throws(() => snapshotOf(frozen.root), /no longer frozen/);
});

it("a frozen state keeps the class of its bytes", () => {
  const state = () => ({ all: mapOf(200), buffer: Buffer.from("hi"), bytes: Uint8Array.of(1) });
  const live = state();
  const frozen = new StateFreezer().freeze(live);
  live.buffer.fill(0);
  deepEqual(fromPlainChunks(plainChunks(frozen.root)), state());
});
