import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { checkFirstState } from "../../../../src/groups/machine/first-state.ts";
import { runtimeOf } from "../../../../src/groups/machine/runtime.ts";
import {
  type ApplyContext,
  type BatchContext,
  defineClassMachine,
  type LeadershipPreference,
  LogReplaySync,
  NoOp,
  type StateSync,
  UniqueId,
} from "../../../../src/index.ts";
import { checkMachine } from "../../../../src/testing/index.ts";
import { simulate } from "../../../support/simulate.ts";

type Settings = { step?: number; leadership?: LeadershipPreference };

class Counter {
  #total = 0;
  readonly #settings: Settings;

  constructor(settings: Settings = {}) {
    this.#settings = settings;
  }
  signature() {
    return UniqueId.from(`counter/${this.#settings.step ?? 1}`);
  }
  apply(by: number, context: ApplyContext) {
    ok(context.term > 0 && context.random() < 1);
    this.#total += by;
  }
  applyBatch(commands: readonly number[], context: ApplyContext) {
    for (const command of commands) this.apply(command, context);
  }
  query(_: null) {
    return this.#total;
  }
  stateSync() {
    return new LogReplaySync();
  }
  leadershipPreference(): LeadershipPreference {
    return this.#settings.leadership ?? "normal";
  }
}

class Journal {
  lines: string[] = [];

  apply(line: string) {
    this.lines.push(line);
  }
  query() {
    return this.lines.length;
  }
  snapshot() {
    return [...this.lines];
  }
  restore(chunks: Iterable<unknown>) {
    this.lines = [...chunks] as string[];
  }
  stateSync(): StateSync<Journal, { after: (count: number) => string[] }> {
    return {
      provider: () => ({ after: (count) => this.lines.slice(count) }),
      session: async (journal, { ask }) => void this.lines.push(...(await ask("after", journal.lines.length))),
    };
  }
}

const counter = (settings?: Settings) =>
  defineClassMachine("counter", () => new Counter(settings), { commands: "unnamed" });
const SEEDS = { seeds: 2 };

test("a class replicates with its signature, its preference and a batch that returns nothing", () =>
  simulate(async (sim) => {
    const observer = counter({ leadership: "observer" });
    const ada = (await sim.node("ada")).network.groups.join("g", {
      machine: observer,
      leadership: "normal",
      expect: 1,
    });
    deepEqual((await ada.executeMany([2, 3])).result, [undefined, undefined]);
    const bob = (await sim.node("bob")).network.groups.join("g", { machine: observer });
    equal((await bob.query(null)).result satisfies number, 5);
    const cyd = (await sim.node("cyd")).network.groups.join("g", { machine: counter({ step: 2 }), expect: 2 });
    await rejects(cyd.query(null), /signature/);
    deepEqual(ada.members.map(({ role }) => role).sort(), ["observer", "voter"]);
  }, SEEDS));

test("`applyBatch` gets the context of the batch and of each command, and may return results", () =>
  simulate(async (sim) => {
    const machine = defineClassMachine(
      "batch",
      () => ({
        apply: (_: null): string => "single",
        applyBatch: (commands: readonly null[], context: BatchContext) =>
          commands.map((_, at) => `${context.position}/${context[at]?.position}`),
        query: () => 0,
      }),
      { commands: "unnamed" },
    );
    const { ada } = await sim.group(machine, ["ada"]);
    deepEqual((await ada.group.executeMany([null, null])).result, ["1/1", "1/2"]);
    equal((await ada.group.execute(null)).result, "single");
  }, SEEDS));

test("`stateSync` catches a member up, with `this` as the state", () =>
  simulate(async (sim) => {
    const machine = defineClassMachine("journal", () => new Journal(), { commands: "unnamed" });
    const { ada, cyd } = await sim.group(machine, ["ada", "bob", "cyd"], { tuning: { snapshotEveryEntries: 10 } });
    await cyd.group.execute("first");
    await sim.sleep(1_000);
    cyd.crash();
    for (let i = 0; i < 100; i++) await ada.group.execute(`${i}`);
    await cyd.restart();
    await cyd.group.when.reaches(ada.group.position);
    const [group] = cyd.network.inspect().groups as readonly { snapshots: { synced: number } }[];
    equal(group?.snapshots.synced, 1);
  }, SEEDS));

test("`NoOp` shares a group with a member that has no state machine", () =>
  simulate(async (sim) => {
    const ada = (await sim.node("ada")).network.groups.join("g", { machine: NoOp, expect: 2 });
    (await sim.node("bob")).network.groups.join("g", { expect: 2 });
    await ada.when.online();
  }, SEEDS));

test("a class causes no warning, and passes `checkMachine`", async () => {
  const machine = counter();
  deepEqual(checkFirstState(machine, runtimeOf(machine)), []);
  await checkMachine(machine, { runs: 3, commands: () => 1 });
});

test("mistakes get errors that show the fix", () =>
  simulate(async (sim) => {
    const { groups } = (await sim.node("ada")).network;
    for (const given of [new Counter(), Counter] as never[]) {
      throws(() => groups.join("g", { machine: given, expect: 1 }), /defineClassMachine\("counter"/);
      throws(() => defineClassMachine("c", given, { commands: "unnamed" }), /\(\) => new Counter/);
    }
    throws(
      () => groups.join("g", { machine: counter({ leadership: "Observer" as never }), expect: 1 }),
      /mean `observer`/,
    );
    const define = (fields: object) => () =>
      defineClassMachine("c", () => Object.assign(new Counter(), fields), { commands: "unnamed" });
    throws(define({ stateSync: () => LogReplaySync }), /new LogReplaySync/);
    throws(define({ signature: "v1" }), /must be a method/);
  }, SEEDS));
