// Scenarios that the quick tests play with a small backlog, and the full tests with a large one.
import { deepEqual, equal, ok } from "node:assert/strict";
import { defineQueue } from "../../../src/index.ts";
import type { LocalCollections } from "../../../src/testing/index.ts";
import { Held, times } from "./setup.ts";

export async function anotherKeyGetsItsTurn(shop: LocalCollections, count: number): Promise<void> {
  const [queue, held] = [shop.collection(defineQueue<string>("tenants")), new Held()];
  await queue.addMany(times(count, () => ({ value: "big", key: "big" })));
  queue.work(held.handler);
  await shop.advance(0);
  await queue.add("small", { key: "small" });
  for (const at of [0, 1]) {
    held.at(at).resolve();
    await shop.advance(0);
  }
  deepEqual(held.values, ["big", "small", "big"]);
}

/** Runs jobs of 1/1,000 of `maxBytes` each. */
export async function doneJobsMakeRoom(
  shop: Pick<LocalCollections, "collection">,
  maxBytes: number,
  count: number,
): Promise<void> {
  const queue = shop.collection(defineQueue<string, number>("large"));
  queue.work(({ value }) => value.length, { concurrency: 100 });
  const value = "x".repeat(maxBytes / 1_000);
  for (let done = 0; done < count; done += 100) await Promise.all(times(100, () => queue.run(value)));
  equal(await queue.run(value, { id: "last" }), value.length);
  equal(queue.get("last")?.state, "done");
  ok(queue.counts.done <= 1_000 / 16, `${queue.counts.done} done jobs are kept`);
}
