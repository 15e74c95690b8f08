import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { defineMap, defineQueue, MosaikError } from "../index.ts";
import { simulate } from "./index.ts";

const NAMES = ["ada", "bob", "cyd"] as const;

test("an application starts again with its node, so its jobs finish despite random faults", async () => {
  let starts = 0;
  await simulate(
    async (sim) => {
      const nodes = await sim.app(NAMES, async (network) => {
        starts++;
        const shop = network.collections.join("shop");
        const [jobs, sent] = [
          shop.collection(defineQueue<string>("mail")),
          shop.collection(defineMap<string, number>("sent")),
        ];
        jobs.work(async (job) => {
          // This timer belongs to the scenario, so a handler continues after its node has crashed.
          await sim.sleep(700);
          await job.finish((on) => on(sent).increment(job.id));
        });
        await shop.when.online();
        return { shop, jobs, sent };
      });
      for (let id = 0; id < 12; ) {
        const add = nodes[NAMES[id % 3] as "ada"].run(({ jobs }) => jobs.add("hello", { id: String(id) }));
        // Adding the same ID again is safe.
        id += await add.then(
          () => 1,
          (error: unknown) => (MosaikError.is(error) ? 0 : Promise.reject(error)),
        );
        await sim.sleep(800);
      }
      await sim.sleep(3_000);
      await sim.until(() => nodes.ada.run(({ sent }) => sent.size === 12), { withinMs: 120_000 });
      deepEqual(await nodes.ada.run(({ sent }) => [...sent.values()]), Array(12).fill(1));
      equal(await nodes.ada.run(({ shop }) => shop.voters), 3);
    },
    { seeds: 3, faults: { crashes: 4, diskErrors: 1 } },
  );
  ok(starts >= 3 * 3 + 6, `${starts} starts`);
});

test("a call that a crash interrupts rejects, and the next one waits for the restart", () =>
  simulate(
    async (sim) => {
      let starts = 0;
      const { ada } = await sim.app(["ada"], (network) => ({ network, number: ++starts }));
      const interrupted = ada.run(({ network }) => network.clock.sleep(1_000));
      ada.crash();
      await rejects(interrupted, { code: "closed", outcome: "unknown" });
      const next = ada.run(({ number }) => number);
      await ada.restart();
      equal(await next, 2);
    },
    { seeds: 1 },
  ));

test("an application that fails to start again fails the run", async () => {
  let starts = 0;
  const run = simulate(async (sim) => {
    const { ada } = await sim.app(["ada"], () => ok(++starts === 1, "cannot start twice"));
    await ada.restart();
    await sim.sleep(1_000);
  });
  await rejects(run, /seed 1: cannot start twice/);
});
