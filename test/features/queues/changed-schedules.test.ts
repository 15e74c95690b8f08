import { deepEqual, equal } from "node:assert/strict";
import { defineQueue, type Handle } from "../../../src/index.ts";
import type { LocalCollections } from "../../../src/testing/index.ts";
import { local } from "./setup.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Opens a daily schedule at 09:00, and lets it run once. Hours count from the start of that day. */
async function afterFirstRun(shop: LocalCollections) {
  const queue = shop.collection(defineQueue<null>("invoices"));
  const { result: first } = await queue.add(null, { delayMs: 99 * DAY_MS });
  const startMs = queue.get(first.id)?.addedAtMs as number;
  const runs: number[] = [];
  let [nowHours, open] = [0, undefined as Handle | undefined];
  queue.work(({ dueAtMs }) => void runs.push((dueAtMs - startMs) / HOUR_MS));
  const until = async (hours: number): Promise<void> => {
    await shop.advance((hours - nowHours) * HOUR_MS);
    nowHours = hours;
  };
  /** Restarts the schedule with a new time of day, or stops it. */
  const deploy = async (hour?: number): Promise<void> => {
    await open?.close();
    if (hour === undefined) return;
    const atMs = startMs + hour * HOUR_MS;
    open = queue.schedule(
      "daily",
      (after) => new Date(atMs + (Math.floor((+after - atMs) / DAY_MS) + 1) * DAY_MS),
      null,
    );
  };
  await deploy(9);
  await until(11);
  const nextHour = (): number => ((queue.schedules()[0]?.nextAtMs as number) - startMs) / HOUR_MS;
  return { runs, until, deploy, nextHour };
}

local("a schedule that moves to a time that has passed next runs on the following day", async (shop) => {
  const { runs, until, deploy, nextHour } = await afterFirstRun(shop);
  await deploy(10);
  equal(nextHour(), 34);
  // By then, the previous rule would have been due.
  await until(33.5);
  await deploy(10);
  await until(59);
  deepEqual(runs, [9, 34, 58]);
});

for (const hour of [8, 9, 10]) {
  local(`a schedule that returns with ${hour}:00 makes up for an outage once`, async (shop) => {
    const { runs, until, deploy } = await afterFirstRun(shop);
    await deploy();
    await until(35);
    await deploy(hour);
    await until(59);
    deepEqual(runs, [9, 24 + hour, 48 + hour]);
  });
}

local("a schedule that moves to a later time runs at that time", async (shop) => {
  const { runs, until, deploy } = await afterFirstRun(shop);
  await deploy(12);
  await until(37);
  deepEqual(runs, [9, 12, 36]);
});
