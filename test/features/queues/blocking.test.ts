// Handlers that block the event loop, and workers that get their jobs late.
import { deepEqual, equal, ok } from "node:assert/strict";
import { defineLocks, defineQueue } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { countsOf, Held, LEASE, observer, soon, times, voter } from "./setup.ts";

const Reports = defineQueue<number>("reports");
const Doors = defineLocks<number>("doors");
/** Four of these outlast the lease. */
const BLOCK_MS = 1_500;

/**
 * Returns a function that blocks a node's event loop. Virtual time stands still within an event, so the node's clocks and timers run ahead instead, and
 * the node is paused until the world has caught up. Must be called before the node starts. Not for a leader, whose clock the simulator checks.
 */
function blockerOf({ world }: Nodes, name: string): () => void {
  const node = world.node(name);
  const { env } = node;
  const [{ monotonicUs, wallMs }, { after }] = [{ ...env.clock }, env];
  let untilUs = 0;
  const aheadUs = (): number => Math.max(0, untilUs - world.nowUs);
  env.clock.monotonicUs = () => monotonicUs() + aheadUs();
  env.clock.wallMs = () => wallMs() + Math.floor(aheadUs() / 1_000);
  env.after = (delayMs, callback) => after(delayMs + aheadUs() / 1_000, callback);
  return () => {
    untilUs = world.nowUs + aheadUs() + BLOCK_MS * 1_000;
    node.pause();
    world.schedule(aheadUs(), world.node("sim"), "unblock", () => aheadUs() === 0 && node.resume());
  };
}

for (const when of ["immediately", "after an await"]) {
  scenario(`jobs that block ${when} are done one by one, and cost no lease`, async (nodes) => {
    const block = blockerOf(nodes, "bob");
    const [, shop] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
    const [reports, chores, held] = [
      shop.collection(Reports),
      shop.collection(defineQueue<string>("chores")),
      new Held(),
    ];
    const lease = await shop.collection(Doors).acquire(1, LEASE);
    chores.work(held.handler, LEASE);
    await chores.add("long");
    await reports.addMany(times(5, (value) => ({ value })));
    const doneBefore: number[] = [];
    const render = async (): Promise<void> => {
      if (when === "after an await") await Promise.resolve();
      doneBefore.push(reports.counts.done);
      block();
    };
    reports.work(render, { ...LEASE, concurrency: 5 });
    await soon(nodes, () => reports.counts.done === 5, 6 * BLOCK_MS);
    deepEqual(doneBefore, [0, 1, 2, 3, 4]);
    deepEqual([held.at(0).job.isHeld, lease.signal.aborted], [true, false]);
  });
}

scenario("the blocking workers of several queues keep their leases", async (nodes) => {
  const block = blockerOf(nodes, "bob");
  const [, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const queues = times(4, (at) => bob.collection(defineQueue<number>(`queue ${at}`)));
  for (const queue of queues) await queue.addMany(times(2, (value) => ({ value })));
  const started = queues.map((queue) => {
    const jobs: string[] = [];
    queue.work(
      (job) => {
        block();
        jobs.push(`${job.value} ${job.isHeld}`);
      },
      { ...LEASE, concurrency: 2 },
    );
    return jobs;
  });
  await soon(nodes, () => queues.every(({ counts }) => counts.done === 2), 9 * BLOCK_MS);
  // The order among the queues is that in which their jobs arrive.
  deepEqual(
    started,
    times(4, () => ["0 true", "1 true"]),
  );
});

scenario("blocking callbacks of locks that are granted together keep their leases", async (nodes) => {
  const block = blockerOf(nodes, "bob");
  const [, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const runs = times(5, (key) => bob.collection(Doors).run(key, block, LEASE));
  await nodes.within(6 * BLOCK_MS, Promise.all(runs));
});

scenario("a handler that blocks for longer than its lease causes a warning", async (nodes) => {
  const block = blockerOf(nodes, "bob");
  const [, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  await bob.collection(Reports).add(1);
  bob.collection(Reports).work(() => void times(4, block), { ...LEASE, attempts: 1 });
  await soon(nodes, () => nodes.log.some(({ message }) => message.includes("has outlasted its lease")));
});

for (const limit of ["limit", "limitPerKey"]) {
  for (const [lateMs, workers] of [
    [600, "alone"],
    [2_500, "next to another worker"],
  ] as const) {
    scenario(
      `a worker that gets jobs ${lateMs} ms late keeps to the rate of \`${limit}\`, ${workers}`,
      async (nodes) => {
        const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
        const Calls = defineQueue<number>("calls", { [limit]: { running: 10, rate: { count: 2, perMs: 1_000 } } });
        const calls = ada.collection(Calls);
        await calls.addMany(times(10, (value) => ({ value, key: "tenant" })));
        const startsMs: number[] = [];
        const call = (): void => void startsMs.push(nodes.nowMs());
        bob.collection(Calls).work(call, { concurrency: 10 });
        await ada.when.matches(() => calls.counts.running > 0);
        nodes.world.node("bob").pause();
        equal(startsMs.length, 0);
        if (workers !== "alone") calls.work(call, { concurrency: 10 });
        await nodes.sleep(lateMs);
        nodes.world.node("bob").resume();
        await soon(nodes, () => calls.counts.done === 10, 7_000);
        deepEqual([countsOf(calls), startsMs.length], [{ done: 10 }, 10]);
        // Workers hear of their jobs after different network delays.
        for (const [at, ms] of startsMs.slice(2).entries()) ok(ms - (startsMs[at] as number) > 900, `${startsMs}`);
      },
    );
  }
}
