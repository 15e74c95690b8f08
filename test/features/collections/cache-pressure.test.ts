// A cache under a steady stream of requests, which arrive whether or not earlier ones were answered.
import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { defineCache, type ReplicatedCache } from "../../../src/index.ts";
import type { Sim, SimNode } from "../../../src/sim/index.ts";
import type { NodeDisk } from "../../../src/storage/index.ts";
import { simulate } from "../../support/simulate.ts";
import { SEEDS } from "../streams/scenario-kit.ts";

const Reports = defineCache<string, unknown>("reports", { maxBytes: 4_096 });
type Cache = ReplicatedCache<string, unknown>;

const diskOf = (node: SimNode): NodeDisk => Reflect.get(node, "disk");

async function join(sim: Sim, name: string, options: { expect: number } | { leadership: "observer" } = { expect: 3 }) {
  const node = await sim.node(name);
  const group = node.network.collections.join("web", options);
  return { node, group, cache: group.collection(Reports) };
}

async function three(sim: Sim) {
  const members = [await join(sim, "a"), await join(sim, "b"), await join(sim, "c")] as const;
  for (const { group } of members) await group.when.online();
  await sim.sleep(1_000);
  return { members, caches: members.map(({ cache }) => cache) };
}

/** A slow query that counts its runs. */
function origin(sim: Sim, ms: number, result: () => unknown = () => "report") {
  const counts = { runs: 0, running: 0, peak: 0 };
  const query = async (): Promise<unknown> => {
    counts.runs++;
    counts.peak = Math.max(counts.peak, ++counts.running);
    const value = result();
    await sim.sleep(ms);
    counts.running--;
    return value;
  };
  return { counts, query };
}

/** Sends a request every 20 ms, to each cache in turn. */
async function stream<T>(sim: Sim, caches: readonly Cache[], ms: number, request: (cache: Cache) => Promise<T>) {
  const requests: Promise<T>[] = [];
  for (let at = 0; at < ms / 20; at++) {
    requests.push(request(caches[at % caches.length] as Cache));
    await sim.sleep(20);
  }
  return Promise.all(requests);
}

function timeout(sim: Sim, ms: number): AbortSignal {
  const controller = new AbortController();
  void sim.sleep(ms).then(() => controller.abort(new Error("timed out")));
  return controller.signal;
}

describe("a cache starts no stampede", () => {
  it("when callers time out", () =>
    simulate(async (sim) => {
      const { caches } = await three(sim);
      const { counts, query } = origin(sim, 3_000);
      const values = await stream(sim, caches, 4_000, (cache) =>
        cache.getOrCompute("k", query, { signal: timeout(sim, 1_000) }).catch(() => "timed out"),
      );
      deepEqual([counts.runs, values.at(-1), values.includes("timed out")], [1, "report", true]);
    }, SEEDS));

  it("when the computations end with their callers' timeouts", () =>
    simulate(async (sim) => {
      const { caches } = await three(sim);
      const { counts, query } = origin(sim, 0);
      let running = 0;
      await stream(sim, caches, 6_000, (cache) => {
        const signal = timeout(sim, 500);
        const hang = async (): Promise<void> => {
          equal(++running, 1);
          await query();
          if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
          running--;
          throw signal.reason;
        };
        return cache.getOrCompute("k", hang, { signal }).catch((error) => equal(error.message, "timed out"));
      });
      ok(counts.runs <= 20, `${counts.runs} runs`);
    }, SEEDS));

  it("and a caller without a signal gets its turn among those that time out", () =>
    simulate(async (sim) => {
      const { members } = await three(sim);
      const { cache } = members[0];
      const impatient = stream(sim, [cache], 3_000, () => {
        const signal = timeout(sim, 500);
        const hang = () => new Promise((_, reject) => signal.addEventListener("abort", reject));
        return cache.getOrCompute("k", hang, { signal }).catch(() => "timed out");
      });
      await sim.sleep(100);
      await cache.getOrCompute("k", origin(sim, 1_000).query);
      equal((await impatient).at(-1), "report");
    }, SEEDS));

  it("when the key is invalidated often, and still serves no caller a value from before its own delete", () =>
    simulate(async (sim) => {
      const { caches } = await three(sim);
      let version = 0;
      const { counts, query } = origin(sim, 1_000, () => version);
      await stream(sim, caches, 5_000, async (cache) => {
        const written = ++version;
        await cache.delete("k");
        const value = (await cache.getOrCompute("k", query)) as number;
        ok(value >= written, `got ${value} after ${written}`);
      });
      ok(counts.peak <= 6 && counts.runs <= 40, JSON.stringify(counts));
    }, SEEDS));

  for (const [kind, result] of [
    ["undefined", undefined],
    ["too large", "x".repeat(5_000)],
    ["not encodable", () => {}],
  ] as const)
    it(`when the result is ${kind}`, () =>
      simulate(async (sim) => {
        const { caches } = await three(sim);
        const { counts, query } = origin(sim, 500, () => result);
        const values = await stream(sim, caches, 5_000, (cache) =>
          cache.getOrCompute("k", query).catch(({ code }) => code),
        );
        deepEqual([...new Set(values)], [kind === "not encodable" ? "not-encodable" : result]);
        ok(counts.peak === 1 && counts.runs <= 13, JSON.stringify(counts));
      }, SEEDS));
});

describe("a miss computes locally", () => {
  for (const fault of ["full disks", "stuck disks", "a cut between an observer and the leader"] as const)
    it(`with ${fault}, waits only once, and is stored again afterwards`, () =>
      simulate(async (sim) => {
        const { members } = await three(sim);
        const web = fault.endsWith("disks") ? members[0] : await join(sim, "web", { leadership: "observer" });
        await web.group.when.online();
        const { clock } = web.node.network;
        for (const { node, group } of members) {
          if (fault === "full disks") diskOf(node).setRoom(0);
          else if (fault === "stuck disks") diskOf(node).stick();
          else if (group.isLeader) sim.cut(web.node, node);
        }
        const timed = async (key: string, query: () => unknown): Promise<number> => {
          const startMs = clock.nowMs();
          equal(await web.cache.getOrCompute(key, query), "report");
          return clock.nowMs() - startMs;
        };
        const { counts, query } = origin(sim, 1_000);
        const waitsMs = await stream(sim, [web.cache], 2_000, () => timed("k", query));
        ok(Math.max(...waitsMs) <= 4_300 && counts.peak === 1 && counts.runs <= 3, JSON.stringify(counts));
        for (let at = 0; at < 20; at++) {
          await sim.sleep(500);
          ok((await timed(`k${at}`, () => "report")) < 50, `miss ${at} waited`);
        }

        sim.heal();
        for (const { node } of members) {
          diskOf(node).setRoom();
          diskOf(node).unstick();
        }
        await sim.sleep(15_000);
        await timed("later", query);
        equal(web.cache.get("later"), "report");
      }, SEEDS));

  it("on a node that has never been online, even if each caller gives up early", () =>
    simulate(async (sim) => {
      const { cache } = await join(sim, "a");
      const values: unknown[] = [];
      for (const key of "abc")
        values.push(await cache.getOrCompute(key, () => 1, { signal: timeout(sim, 2_000) }).catch(() => 0));
      deepEqual(values, [0, 1, 1]);
    }, SEEDS));

  it("without another wait on a node that has never been online", () =>
    simulate(async (sim) => {
      const { node, group, cache } = await join(sim, "a");
      await cache.getOrCompute("first", () => 1);
      const startMs = node.network.clock.nowMs();
      for (const key of ["first", "second"]) equal(await cache.getOrCompute(key, () => 2), 2);
      equal(node.network.clock.nowMs(), startMs);
      for (const name of ["b", "c"]) await join(sim, name);
      await group.when.online();
      await cache.getOrCompute("third", () => 3);
      equal(cache.get("third"), 3);
    }, SEEDS));
});
