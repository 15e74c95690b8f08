// Schedules and followed lists. Numbered titles are failure scenarios, as in workers.test.ts.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { Cron } from "croner";
import { type CollectionGroup, defineList, defineQueue } from "../../../src/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { START_MS } from "../../../src/testing/local-machine.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { countsOf, Held, local, observer, soon, times, voter } from "./setup.ts";

const Ticks = defineQueue<null>("ticks");
const Events = defineList<number>("events", { maxLength: 3 });
const Numbers = defineQueue<number>("numbers");
const HOUR_MS = 3_600_000;

scenario("22: a shared schedule takes each time once while its nodes restart in turn", async (nodes) => {
  const seen: number[] = [];
  (await voter(nodes, "ada")).collection(Ticks).work(({ dueAtMs }) => void seen.push(dueAtMs));
  const start = async (name: string) => (await observer(nodes, name)).collection(Ticks).schedule("tick", 500, null);
  for (const name of ["bob", "cyd"]) await start(name);
  await nodes.sleep(1_200);
  nodes.kill("bob");
  await nodes.sleep(1_200);
  await start("bob");
  await nodes.network("cyd").close();
  await nodes.sleep(1_200);
  await start("cyd");
  await nodes.sleep(1_200);
  ok(seen.length >= 9, `${seen.length} runs`);
  deepEqual(
    seen,
    times(seen.length, (at) => (seen[0] as number) + 500 * at),
  );
});

scenario("23: one job, for the latest time, makes up for an outage over ten times", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
  const hours: number[] = [];
  const start = (group: CollectionGroup): void => {
    group.collection(Ticks).work(({ dueAtMs }) => void hours.push((dueAtMs - START_MS) / HOUR_MS));
    group.collection(Ticks).schedule("hourly", HOUR_MS, null);
  };
  start(await voter(nodes, "ada", { disk }));
  await nodes.sleep(500);
  nodes.kill("ada");
  nodes.world.node("ada").jumpWallClock(10.5 * HOUR_MS);
  start(await voter(nodes, "ada", { disk }));
  await nodes.sleep(2_000);
  deepEqual(hours, [10]);
});

local("24: the runs of a slow scheduled job neither overlap nor pile up", async (shop) => {
  const [ticks, held] = [shop.collection(Ticks), new Held<null>()];
  ticks.work(held.handler, { concurrency: 10 });
  const schedule = ticks.schedule("tick", 1_000, null);
  await shop.advance(5_500);
  deepEqual([held.all.length, countsOf(ticks)], [1, { running: 1 }]);
  await schedule.close();
  for (const at of [0, 1]) {
    held.at(at).resolve();
    await shop.advance(5_000);
  }
  deepEqual(
    held.all.map(({ job }) => job.dueAtMs - START_MS),
    [1_000, 5_000],
  );
});

for (const [change, start, expected] of [
  ["skips", "2026-03-28T00:00Z", ["03-28T01:30", "03-29T01:00", "03-30T00:30"]],
  ["repeats", "2026-10-24T00:00Z", ["10-24T00:30", "10-25T00:30", "10-26T01:30"]],
] as const) {
  local(`25: a daily schedule with a time zone runs once on the day that ${change} its hour`, async (shop) => {
    await shop.advance(Date.parse(start) - START_MS);
    const [ticks, cron] = [shop.collection(Ticks), new Cron("30 2 * * *", { timezone: "Europe/Zurich" })];
    const seen: string[] = [];
    ticks.work(({ dueAtMs }) => void seen.push(new Date(dueAtMs).toISOString().slice(5, 16)));
    // An open schedule checks the clock every minute, so it is open only around each night, which keeps the test fast.
    for (let day = 0; day < 3; day++) {
      const schedule = ticks.schedule("nightly", (after) => cron.nextRun(after), null);
      await shop.advance(2 * HOUR_MS);
      await schedule.close();
      await shop.advance(22 * HOUR_MS);
    }
    deepEqual(seen, expected);
  });
}

local(
  "a schedule whose function fails reports it through `closed`, and one without a next time rests",
  async (shop) => {
    const ticks = shop.collection(Ticks);
    const once = new Date(START_MS + 1_000);
    ticks.schedule("once", (after) => (after < once ? once : null), null);
    const stuck = ticks.schedule("stuck", (after) => (after < once ? once : ("tomorrow" as never)), null);
    await shop.advance(5_000);
    match((await stuck.closed)?.message ?? "", /the result of next` must be a valid Date/);
    equal(ticks.get("once")?.dueAtMs, once.getTime());
  },
);

local("29: a follower that was absent misses nothing of a list beyond its `maxLength`", async (shop) => {
  const [events, numbers] = [shop.collection(Events), shop.collection(Numbers)];
  const seen: number[] = [];
  numbers.work(({ value }) => void seen.push(value));
  const first = numbers.follow(events);
  await events.push(0);
  await shop.advance(0);
  await first.close();
  for (let value = 1; value < 10; value++) await events.push(value);
  deepEqual([seen, events.length], [[0], 9]);
  for (const _ of [1, 2]) numbers.follow(events);
  await shop.advance(100);
  deepEqual([seen, [...events]], [times(10, (value) => value), [7, 8, 9]]);
});

local("`follow` starts after `since`, fails an item whose `key` throws, and replays after `clear`", async (shop) => {
  const [events, numbers] = [shop.collection(Events), shop.collection(Numbers)];
  const { position: since } = await events.push(1);
  await events.pushMany([2, 3]);
  const follower = numbers.follow(events, { since, key: (value) => (value === 2 ? (value as never) : "k") });
  await shop.advance(0);
  const valuesOf = (state: "waiting" | "failed"): number[] => Array.from(numbers.jobs(state), ({ value }) => value);
  deepEqual([valuesOf("waiting"), valuesOf("failed")], [[3], [2]]);
  await follower.close();
  equal(await numbers.clear(), 2);
  numbers.follow(events);
  await shop.advance(0);
  deepEqual(valuesOf("waiting"), [1, 2, 3]);
});

scenario("a follower takes over from one that was killed, and each item becomes one job", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const [events, numbers] = [ada.collection(Events), ada.collection(Numbers)];
  bob.collection(Numbers).follow(bob.collection(Events));
  await nodes.sleep(100);
  numbers.follow(events);
  for (let value = 0; value < 20; value++) {
    await events.push(value);
    await nodes.sleep(1);
    if (value === 10) nodes.kill("bob");
  }
  await soon(nodes, () => events.length === 3);
  await nodes.sleep(100);
  deepEqual(
    Array.from(numbers.jobs("waiting"), ({ value }) => value),
    times(20, (value) => value),
  );
});

local("a schedule runs its last time, whether `next` then repeats it or throws", async (shop) => {
  const queue = shop.collection(defineQueue<string>("once"));
  const seen: string[] = [];
  const date = new Date(START_MS + HOUR_MS);
  const throwing = (after: Date): Date => {
    ok(after < date);
    return date;
  };
  queue.work(({ value }) => void seen.push(value));
  queue.schedule("repeats", () => date, "repeats");
  queue.schedule("throws", throwing, "throws");
  await shop.advance(3 * HOUR_MS);
  deepEqual(seen.sort(), ["repeats", "throws"]);
});

local("a schedule continues if `next` returns a past time for an hour, as when clocks go back", async (shop) => {
  const queue = shop.collection(Ticks);
  const next = (after: Date): Date => new Date(+after < START_MS + HOUR_MS ? START_MS - 1 : START_MS + 2 * HOUR_MS);
  queue.schedule("tick", next, null);
  await shop.advance(2 * HOUR_MS);
  equal(queue.get("tick")?.dueAtMs, START_MS + 2 * HOUR_MS);
});

local("a schedule keeps its times if `next` returns its own argument on a boundary", async (shop) => {
  const queue = shop.collection(Ticks);
  const seen: number[] = [];
  queue.work(({ dueAtMs }) => void seen.push((dueAtMs - START_MS) / 60_000));
  queue.schedule("tick", (after) => new Date(Math.ceil(+after / 60_000) * 60_000), null);
  await shop.advance(180_000);
  deepEqual(seen, [1, 2, 3]);
});

local("a scheduled job keeps its time when it is retried by hand", async (shop) => {
  const queue = shop.collection(Ticks);
  const seen: number[] = [];
  queue.schedule("tick", HOUR_MS, null);
  await shop.advance(1.25 * HOUR_MS);
  await queue.cancel("tick");
  await queue.retry("tick");
  queue.work(({ dueAtMs }) => ok(seen.push(dueAtMs) > 1), { attempts: 1 });
  await shop.advance(0.25 * HOUR_MS);
  await queue.retry("tick");
  await shop.advance(0);
  deepEqual(seen, [START_MS + HOUR_MS, START_MS + HOUR_MS]);
});

local("a replacement that is cancelled and retried does not get the time of the job before it", async (shop) => {
  const [queue, held] = [shop.collection(defineQueue<string>("saves")), new Held()];
  queue.work(held.handler);
  await queue.add("first", { id: "doc" });
  await shop.advance(1_000);
  await queue.add("second", { id: "doc", replace: true, delayMs: HOUR_MS });
  await queue.cancel("doc");
  held.at(0).resolve();
  await queue.retry("doc");
  await shop.advance(0);
  deepEqual(
    held.all.map(({ job }) => [job.value, job.dueAtMs - START_MS]),
    [
      ["first", 0],
      ["second", 1_000],
    ],
  );
});
