import { deepEqual, doesNotReject, equal, ok } from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { type CollectionGroup, DELETE, defineMap } from "../../../src/collections/index.ts";
import { MosaikError } from "../../../src/env/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { three } from "./members.ts";

const NAMES = ["ada", "bob", "cyd"];
const KEYS = ["x", "y"];
const Counts = defineMap<string, number>("counts");
const LONG = { timeoutMs: 60_000 };

/** A follower whose keys the other members keep rewriting, without changing their values. */
async function contended(nodes: Nodes, keys: readonly string[]) {
  const groups = await three(nodes);
  const at = groups.findIndex((group) => !group.isLeader);
  const own = groups[at] as CollectionGroup;
  await own.collection(Counts).setMany(keys.map((key) => [key, 0]));
  nodes.slownessUs = 20_000;
  let isBusy = true;
  const others = groups.filter((group) => group !== own);
  const loops = [...others, ...others].map(async (group, number) => {
    const key = keys[(number >> 1) % keys.length] as string;
    for (; isBusy; await nodes.sleep(5)) await group.collection(Counts).update(key, (count) => count ?? DELETE, LONG);
  });
  const isolate = (name: string): void =>
    nodes.cut(
      [name],
      NAMES.filter((other) => other !== name),
    );
  const stop = async (): Promise<void> => {
    isBusy = false;
    await Promise.all(loops);
  };
  return { groups, own, name: NAMES[at] as string, isolate, stop };
}

function randomOf(nodes: Nodes): (below: number) => number {
  const { random } = nodes.world.env("sim");
  return (below) => Buffer.from(random.bytes(2)).readUInt16BE() % below;
}

/** One random write, and what it does to a model. */
function randomWrite(group: CollectionGroup, random: (below: number) => number) {
  const counts = group.collection(Counts);
  const [key, value] = [KEYS[random(2)] as string, 1 + random(1_000)];
  const mix = (count = 0): number => (count * 31 + value) % 1_000_003;
  type Model = Map<string, number>;
  const set = (model: Model) => model.set(key, value);
  const mixBoth = (model: Model) => KEYS.map((one) => model.set(one, mix(model.get(one))));
  const writes: [string[], () => Promise<{ position: number }>, (model: Model) => unknown][] = [
    [[key], () => counts.set(key, value, LONG), set],
    [[key], () => counts.setMany([[key, value]], LONG), set],
    [[key], () => counts.increment(key, value, LONG), (model) => model.set(key, (model.get(key) ?? 0) + value)],
    [[key], () => counts.delete(key, LONG), (model) => model.delete(key)],
    [[key], () => counts.update(key, mix, LONG), (model) => model.set(key, mix(model.get(key)))],
    [KEYS, () => counts.clear(LONG), (model) => model.clear()],
    [
      KEYS,
      () => group.transaction((on) => void KEYS.map((one) => on(counts).set(one, mix(counts.get(one)))), LONG),
      mixBoth,
    ],
  ];
  const [keys, send, apply] = writes[random(writes.length)] as (typeof writes)[0];
  return { keys, apply, outcome: send().catch((error: unknown) => ({ error })) };
}

scenario("unawaited mixed writes keep their order through contention, stalls and failovers", async (nodes) => {
  const { groups, own, name, isolate, stop } = await contended(nodes, KEYS);
  const random = randomOf(nodes);
  const model = new Map(KEYS.map((key) => [key, 0]));
  for (const fault of ["none", "stall", "failover", "deaf", "stall"]) {
    const calls: ReturnType<typeof randomWrite>[] = [];
    const call = async (sleepMs: number): Promise<void> => {
      for (let count = 2 + random(4); count > 0; count--) calls.push(randomWrite(own, random));
      await nodes.sleep(sleepMs);
    };
    await call(random(200));
    if (fault === "stall") isolate(name);
    if (fault === "deaf")
      nodes.deafen(
        [name],
        NAMES.filter((other) => other !== name),
      );
    if (fault === "failover") isolate(NAMES[groups.findIndex((group) => group.isLeader)] ?? name);
    await call(fault === "none" ? 50 : 1_200 + random(1_500));
    await call(random(100));
    nodes.heal();
    await call(0);
    const positions = new Map<string, number>();
    for (const { keys, apply, outcome } of calls) {
      const written = await outcome;
      // The group dropped its place while this member could not know, and a later write was already on its way.
      if ("error" in written && fault !== "none" && MosaikError.is(written.error, "overloaded")) continue;
      if ("error" in written) throw written.error;
      apply(model);
      for (const key of keys) {
        ok(written.position > (positions.get(key) ?? 0), `a write to ${key} overtook an earlier one (${fault})`);
        positions.set(key, written.position);
      }
    }
    await own.sync();
    deepEqual(new Map(own.collection(Counts)), model, fault);
  }
  await stop();
});

scenario("the sets of one tick all succeed in order, whenever their process stalls", async (nodes) => {
  const { own, name, stop } = await contended(nodes, ["x"]);
  const counts = own.collection(Counts);
  for (let delayMs = 30; delayMs < 200; delayMs += 40) {
    await nodes.sleep(200);
    const calls = [1, 2, 3].map((value) => counts.set("x", value, LONG));
    await nodes.sleep(delayMs);
    // The process still sees its turn come, but its retries arrive after the first one has expired.
    nodes.deafen(
      NAMES.filter((other) => other !== name),
      [name],
    );
    await nodes.sleep(1_500);
    nodes.heal();
    await doesNotReject(Promise.all(calls));
    equal(counts.get("x"), 3);
  }
  await stop();
});

scenario("a write that was overtaken while its process heard nothing fails instead of applying late", async (nodes) => {
  const { own, name, stop } = await contended(nodes, ["x"]);
  const counts = own.collection(Counts);
  await nodes.sleep(500);
  nodes.deafen(
    [name],
    NAMES.filter((other) => other !== name),
  );
  const early = counts.set("x", 1, LONG).catch((error: MosaikError) => [error.code, error.outcome]);
  await stop();
  await nodes.sleep(3_100);
  const late = counts.set("x", 2, LONG);
  await nodes.sleep(100);
  nodes.heal();
  await late;
  deepEqual([await early, counts.get("x")], [["overloaded", "not-applied"], 2]);
});

scenario("a set in flight stays behind an update at the update's first conflict", async (nodes) => {
  const groups = await three(nodes);
  const leader = groups.find((group) => group.isLeader) as CollectionGroup;
  const counts = (groups.find((group) => !group.isLeader) as CollectionGroup).collection(Counts);
  await counts.set("x", 0);
  nodes.slownessUs = 20_000;
  const seen: unknown[] = [];
  const addOne = (count = 0): number => {
    seen.push(count);
    return count + 1;
  };
  const rival = leader.collection(Counts).set("x", 10);
  await doesNotReject(Promise.all([rival, counts.update("x", addOne), counts.set("x", 100)]));
  deepEqual([seen, counts.get("x")], [[0, 10], 100]);
});

scenario("an increment waits for an update that is retried", async (nodes) => {
  const counts = (await nodes.start("ada")).collections.join("g", { expect: 1 }).collection(Counts);
  await counts.set("k", 5);
  await Promise.all([counts.delete("k"), counts.update("k", () => 10, { ifPosition: 0 }), counts.increment("k")]);
  equal(counts.get("k"), 11);
});

scenario("every run of a callback has the async context of its call", async (nodes) => {
  const { own, stop } = await contended(nodes, ["x"]);
  const user = new AsyncLocalStorage<number>();
  const runs: [number, unknown][] = [];
  const validate = (value: unknown) => {
    runs.push([value as number, user.getStore()]);
    return { value: value as number };
  };
  const schema = { "~standard": { version: 1 as const, vendor: "test", validate } };
  const counts = own.collection(defineMap<string, number>("counts", { schema }));
  const request = (id: number): Promise<unknown> => {
    const next = (): number => {
      runs.push([id, user.getStore()]);
      return id;
    };
    if (id % 2 === 0) return counts.update("x", next, LONG);
    return own.transaction((on) => void (counts.has("x") && on(counts).set("x", next())), LONG);
  };
  await Promise.all([1, 2, 3, 4, 5, 6].map((id) => user.run(id, request, id)));
  await stop();
  user.disable();
  ok(runs.length > 12, "no callback ran twice");
  for (const [id, seen] of runs) equal(seen, id);
});
