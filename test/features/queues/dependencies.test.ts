import { deepEqual, equal } from "node:assert/strict";
import { defineQueue, type QueueOptions } from "../../../src/index.ts";
import type { LocalCollections } from "../../../src/testing/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { countsOf, local, soon, summary, times, voter } from "./setup.ts";

const FAILED = "failed 1 dependency-failed";
const HOUR_MS = 3_600_000;

/** The job `ship` waits for two charges. `charge` runs the waiting ones, and fails those that it names. */
async function order(shop: LocalCollections, options: QueueOptions = {}) {
  const charges = shop.collection(defineQueue<null>("charges", options));
  const shipments = shop.collection(defineQueue<null>("shipments"));
  await charges.add(null, { id: "deposit" });
  await charges.add(null, { id: "rest", delayMs: HOUR_MS });
  await shipments.add(null, { id: "ship", after: ["deposit", "rest"].map((id) => ({ queue: "charges", id })) });
  shipments.work(() => {});
  const charge = async (...failing: string[]): Promise<void> => {
    const handler = ({ id }: { id: string }) => (failing.includes(id) ? Promise.reject(new Error("down")) : undefined);
    const worker = charges.work(handler, { attempts: 1 });
    await shop.advance(10);
    await shop.when.matches(() => charges.counts.waiting + charges.counts.running === 0);
    await worker.close();
  };
  const state = async (): Promise<string> => {
    await shop.when.matches(() => shipments.counts.waiting + shipments.counts.running === 0);
    return summary(shipments, "ship");
  };
  return { charges, shipments, charge, state };
}

for (const removal of ["cancel", "delete"] as const) {
  local(`after \`${removal}\` of a job that it waits for, a job fails, even if it is retried later`, async (shop) => {
    const { charges, shipments, charge, state } = await order(shop);
    await charge();
    await charges[removal]("rest");
    equal(await state(), FAILED);
    await shop.advance(2 * HOUR_MS);
    deepEqual(countsOf(charges), { done: 1 });
    await shipments.retry("ship");
    equal(await state(), FAILED);
    await charges.add(null, { id: "rest" });
    await shipments.retry("ship");
    await charge();
    equal(await state(), "done 1");
  });
}

local("a failed job that is deleted still fails the job that waits for it", async (shop) => {
  const { charges, charge, state } = await order(shop);
  await charge("deposit");
  equal(await charges.clear({ state: "failed" }), 1);
  await charges.retry("rest");
  await charge();
  equal(await state(), FAILED);
});

local("a blocked job also waits for the retry of a job that had failed", async (shop) => {
  const { charges, charge, state } = await order(shop);
  await charge("deposit");
  await charges.retry("rest");
  await charges.retry("deposit");
  await charge();
  equal(await state(), "done 1");
});

local("a failed job keeps the jobs of its `after` that are done, until a retry has succeeded", async (shop) => {
  const { charges, shipments, charge, state } = await order(shop);
  await charges.retry("rest");
  await charge("deposit");
  equal(await state(), FAILED);
  await charges.retry("deposit");
  await charge();
  await shop.advance(24 * HOUR_MS);
  deepEqual([countsOf(charges), await state()], [{ done: 2 }, FAILED]);
  await shipments.retry("ship");
  equal(await state(), "done 1");
  await shop.advance(2_000);
  deepEqual(countsOf(charges), {});
});

local("a retried job fails again once the failed job fails again, or is dropped", async (shop) => {
  const { charges, shipments, charge, state } = await order(shop, { keepFailedMs: HOUR_MS });
  await charges.retry("rest");
  await charge("deposit");
  equal(await state(), FAILED);
  await shipments.retry("ship");
  equal(await state(), "blocked 0");
  await charges.retry("deposit");
  await charge("deposit");
  equal(await state(), FAILED);
  await shipments.retry("ship");
  await shop.advance(2 * HOUR_MS);
  deepEqual([countsOf(charges), await state()], [{ done: 1 }, FAILED]);
  await shop.advance(15 * 24 * HOUR_MS);
  deepEqual([countsOf(charges), await state()], [{}, "absent"]);
});

local("a job runs although the id of a job that has succeeded is used again", async (shop) => {
  const { charges, charge, state } = await order(shop);
  await charge();
  await charges.add(null, { id: "deposit" });
  await charges.retry("rest");
  await charge("deposit");
  equal(await state(), "done 1");
});

local("a periodic cleanup spares the jobs whose results a blocked job still needs", async (shop) => {
  const { charges, charge } = await order(shop);
  await charges.add(null, { id: "unrelated" });
  await charge();
  await shop.advance(60_000);
  equal(await charges.clear({ olderThanMs: 1_000 }), 1);
  deepEqual([summary(charges, "deposit"), summary(charges, "rest")], ["done 1", "delayed 0"]);
});

for (const owner of ["group", "queue"]) {
  scenario(`the parts that failed flows keep do not fill their ${owner}`, async (nodes) => {
    const limit = { maxBytes: 1_048_576 };
    const media = await voter(nodes, "ada", owner === "group" ? limit : {});
    const parts = media.collection(defineQueue<number, string>("parts", owner === "queue" ? limit : {}));
    const joins = media.collection(defineQueue<null>("joins"));
    parts.work(({ value }) => (value === 0 ? Promise.reject(new Error("corrupt")) : "x".repeat(10_000)), {
      attempts: 1,
    });
    joins.work(() => {});
    for (let flow = 1; flow <= 30; flow++) {
      const after = times(6, (part) => ({ queue: "parts", id: `${flow}/${part}` }));
      const adding = media.transaction((on) => {
        for (const [part, { id }] of after.entries()) on(parts).add(part, { id });
        on(joins).add(null, { after });
      });
      await nodes.within(2_000, adding);
      await soon(nodes, () => joins.counts.failed === flow);
    }
    deepEqual([parts.counts.failed, summary(parts, "1/1"), summary(parts, "2/1")], [30, "done 1", "absent"]);
  });
}
