import { doesNotReject, equal } from "node:assert/strict";
import { test } from "node:test";
import { defineLocks, defineMap } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";

const Events = defineMap<number, string>("events");
const Locks = defineLocks("locks");
const COUNT = 450;

test("a graceful close on a distant member stores the writes that were not awaited", async () => {
  await simulate(
    async (sim) => {
      const { head, branch, third } = await sim.app(["head", "branch", "third"], async (network, name) => {
        const options = { expect: 3, leadership: name === "head" ? "normal" : "never" } as const;
        // The groups of a node share its link, so each may send less.
        const groups = Array.from({ length: 16 }, (_, at) => network.collections.join(`g${at}`, options));
        for (const group of groups) await group.when.online();
        return { network, events: (groups[0] as (typeof groups)[number]).collection(Events) };
      });
      sim.link([head, branch, third], [head, branch, third], { delayMs: 140, mbitPerSecond: 50 });
      await branch.run(({ events }) => events.set(0, ""));
      await sim.sleep(1_500);
      await branch.run(({ network, events }) => {
        for (let key = 0; key < COUNT; key++) events.set(key, "x".repeat(1_000)).catch(() => {});
        return network.close();
      });
      await sim.sleep(2_000);
      equal(await head.run(({ events }) => events.size), COUNT);
    },
    { seeds: 1 },
  );
});

for (const mbitPerSecond of [2, 20])
  test(`a graceful close during an import at ${mbitPerSecond} Mbit/s releases the member's locks`, async () => {
    await simulate(
      async (sim) => {
        const { head, branch, third } = await sim.app(["head", "branch", "third"], async (network, name) => {
          const group = network.collections.join("shop", {
            expect: 3,
            leadership: name === "head" ? "normal" : "never",
          });
          await group.when.online();
          return { network, events: group.collection(Events), locks: group.collection(Locks) };
        });
        sim.link([head, branch, third], [head, branch, third], { delayMs: 75, mbitPerSecond });
        await branch.run(({ locks }) => locks.acquire("import"));
        await sim.sleep(4_000);
        await Promise.all([
          doesNotReject(head.run(({ locks }) => locks.acquire("import", { timeoutMs: 5_000 }))),
          branch.run(({ network, events }) => {
            for (let key = 0; key < 600; key++) events.set(key, "x".repeat(10_000)).catch(() => {});
            return network.close();
          }),
        ]);
      },
      { seeds: 1 },
    );
  });
