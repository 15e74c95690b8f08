// Which writes of its process the release of a lock waits for.
import { equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { defineLocks, defineMap } from "../../../src/index.ts";
import type { Sim } from "../../../src/sim/index.ts";
import { simulate } from "../../support/simulate.ts";
import { SEEDS } from "../streams/scenario-kit.ts";

const Stats = defineMap<string, { count: number }>("stats");
const Orders = defineLocks("orders");
const SLOW = { ...SEEDS, faults: { delayMs: [2, 3] } } as const;

async function followers(sim: Sim) {
  const groups = [];
  for (const name of ["a", "b", "c"])
    groups.push((await sim.node(name)).network.collections.join("shop", { expect: 3 }));
  for (const group of groups) await group.when.online();
  await sim.sleep(1_000);
  const [busy, other] = groups
    .filter(({ isLeader }) => !isLeader)
    .map((group) => ({
      stats: group.collection(Stats),
      locks: group.collection(Orders),
    }));
  ok(busy !== undefined && other !== undefined);
  const count = (key: string, times: number): Promise<unknown> =>
    Promise.all(
      Array.from({ length: times }, () => busy.stats.update(key, (now) => ({ count: (now?.count ?? 0) + 1 }))),
    );
  return { busy, other, count };
}

describe("the release of a lock", () => {
  it("does not wait for writes that were called before the lock was held", () =>
    simulate(async (sim) => {
      const { busy, other, count } = await followers(sim);
      const updates = count("visits", 100);
      await busy.locks.run("o-1", () => {});
      await other.locks.run("o-1", () => ok((other.stats.get("visits")?.count ?? 0) < 20));
      await updates;
    }, SLOW));

  it("waits for the writes under the lock, and for those that they follow", () =>
    simulate(async (sim) => {
      const { busy, other, count } = await followers(sim);
      void count("visits", 30);
      await busy.locks.run("o-1", () => void count("visits", 3));
      await other.locks.run("o-1", () => equal(other.stats.get("visits")?.count, 33));
    }, SLOW));

  it("waits for a plain write in flight, which a contended key rejects at first", () =>
    simulate(async (sim) => {
      const { busy, other } = await followers(sim);
      let isOver = false;
      const contend = async ({ stats }: typeof busy): Promise<void> => {
        while (!isOver) await stats.update("hot", (now) => ({ count: (now?.count ?? 0) + 1 }));
      };
      const contending = Promise.all([other, other, busy].map(contend));
      await sim.sleep(100);
      for (let round = 0; round < 15; round++) {
        const lease = await busy.locks.acquire("o-1");
        const written = busy.stats.set("hot", { count: 0 }, { lease });
        void lease.release();
        equal((await written).result, true);
        await sim.sleep(7);
      }
      isOver = true;
      await contending;
    }, SLOW));

  it("does not delay a claim to another key", () =>
    simulate(async (sim) => {
      const { busy, count } = await followers(sim);
      const lease = await busy.locks.acquire("o-1");
      const updates = count("visits", 100);
      void lease.release();
      await busy.locks.run("o-2", () => ok((busy.stats.get("visits")?.count ?? 0) < 20));
      await updates;
    }, SLOW));
});
