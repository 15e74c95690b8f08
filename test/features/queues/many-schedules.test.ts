import { deepEqual, equal, ok } from "node:assert/strict";
import { defineLocks, defineMap, defineQueue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { outcomeOf, soon, times, voter } from "./setup.ts";

/** More than a member's window of commands. */
const COUNT = 5_000;

scenario("thousands of schedules that are due together fail no other call, and log nothing", async (nodes) => {
  const shop = await voter(nodes, "ada");
  const reports = shop.collection(defineQueue<number>("reports"));
  const [visits, locks] = [shop.collection(defineMap<string, number>("visits")), shop.collection(defineLocks("rooms"))];
  const env = nodes.world.env("test");
  const due = new Date(env.clock.wallMs() + 5_000);
  let calls = 0;
  const next = (after: Date): Date | null => (++calls > 0 && after < due ? due : null);
  const logged = nodes.log.length;
  for (let id = 0; id < COUNT; id++) reports.schedule(`clinic-${id}`, next, id);
  await new Promise((resolve) => env.after(0, () => resolve(undefined)));
  ok(calls < 200, `\`next\` was called ${calls} times in one tick`);
  await nodes.sleep(4_990);
  equal(reports.schedules().length, COUNT);
  const outcomes: Promise<unknown>[] = [];
  for (let at = 0; at < 100; at++) {
    const increment = visits.increment("all").then(() => "ok");
    outcomes.push(outcomeOf(increment), outcomeOf(locks.run(`${at}`, () => "ok")));
    await nodes.sleep(1);
  }
  deepEqual(new Set(await Promise.all(outcomes)), new Set(["ok"]));
  await soon(nodes, () => reports.counts.waiting === COUNT);
  deepEqual(
    nodes.log.slice(logged).filter(({ level }) => level === "warn"),
    [],
  );
});

scenario("the schedules of a full queue share one warning, and stop no other schedule", async (nodes) => {
  const shop = await voter(nodes, "ada");
  const full = shop.collection(defineQueue<number>("full", { maxBytes: 4_096 }));
  const ticks = shop.collection(defineQueue<null>("ticks"));
  times(20, (id) => full.schedule(`clinic-${id}`, 1_000, id));
  ticks.schedule("tick", 1_000, null);
  let count = 0;
  ticks.work(() => void count++);
  await nodes.sleep(3_500);
  equal(count, 3);
  equal(nodes.log.filter(({ level, message }) => level === "warn" && /a schedule is waiting/.test(message)).length, 1);
});
