// In a busy group, the leader guesses that only the author waits for an entry. What that costs the third member, in virtual time.
import { equal, ok } from "node:assert/strict";
import { defineLocks, defineMap, defineQueue } from "../../../src/collections/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { Held } from "../queues/setup.ts";
import { leaderAndFollowers, msOf, type Roles } from "./members.ts";

const Counts = defineMap<string, number>("counts");
const Locks = defineLocks("locks");
const Jobs = defineQueue<string>("jobs");

const HOP_MS = 0.2;
/** After the author has its result, its reply reaches the leader, and the entry reaches the third member. The rest is for rounding. */
const PROMPT_MS = 2.5 * HOP_MS;
const DELAY_MS = 5;

async function start(nodes: Nodes): Promise<Roles> {
  const roles = await leaderAndFollowers(nodes);
  nodes.hopUs = HOP_MS * 1_000;
  return roles;
}

/** Writes until the leader delays the third member's entries. */
async function makeBusy({ writer, other }: Roles): Promise<void> {
  for (let count = 0; count < 5; count++) await writer.collection(Counts).set("busy", count);
  ok(other.position < writer.position - 1, "the third member is behind");
}

function within(limitMs: number, tookMs: number): void {
  ok(tookMs <= limitMs, `${tookMs} ms, and the limit is ${limitMs}`);
}

scenario("a lock's waiter on the third member gets the lock without delay", async (nodes) => {
  const roles = await start(nodes);
  const lease = await roles.writer.collection(Locks).acquire("a");
  const next = roles.other.collection(Locks).acquire("a");
  await nodes.sleep(100);
  await makeBusy(roles);
  await lease.release();
  within(PROMPT_MS, await msOf(nodes, next));
});

scenario("that waiter loses at most 5 ms if the leader never gets the reply of the releasing member", async (nodes) => {
  const roles = await start(nodes);
  const lease = await roles.writer.collection(Locks).acquire("a");
  const next = roles.other.collection(Locks).acquire("a");
  await nodes.sleep(100);
  await makeBusy(roles);
  await lease.release();
  nodes.cut(["writer"], ["leader"]);
  within(DELAY_MS + PROMPT_MS, await msOf(nodes, next));
});

scenario(
  "the third member can take a lock whose release it has not seen, even if nothing awaited that",
  async (nodes) => {
    const roles = await start(nodes);
    const lease = await roles.writer.collection(Locks).acquire("a");
    await makeBusy(roles);
    const released = lease.release();
    await nodes.sleep(HOP_MS / 2);
    const next = roles.other.collection(Locks).tryAcquire("a");
    within(PROMPT_MS, await msOf(nodes, next));
    ok(await next);
    await released;
  },
);

scenario("an idle worker on the third member starts a job without delay, next to a busy worker", async (nodes) => {
  const roles = await start(nodes);
  const [queue, busy] = [roles.writer.collection(Jobs), new Held()];
  queue.work(busy.handler);
  await queue.add("long");
  await nodes.until(() => busy.all.length === 1);
  let onStart = (): void => {};
  roles.other.collection(Jobs).work(() => onStart());
  for (const idleMs of [100, 100, 3_000]) {
    await nodes.sleep(idleMs);
    await makeBusy(roles);
    await queue.add("next");
    // The worker needs two more hops to claim the job.
    within(PROMPT_MS + 2 * HOP_MS, await msOf(nodes, new Promise<void>((resolve) => (onStart = resolve))));
  }
  busy.at(0).resolve();
});

scenario("the first job of a queue without workers reaches the third member without delay", async (nodes) => {
  const roles = await start(nodes);
  await makeBusy(roles);
  await roles.writer.collection(Jobs).add("first");
  within(PROMPT_MS, await msOf(nodes, roles.other.when.reaches(roles.writer.position)));
});

scenario(
  "a call of `run` on the third member gets its result without delay, although the worker stays busy",
  async (nodes) => {
    const roles = await start(nodes);
    const [queue, held] = [roles.writer.collection(Jobs), new Held()];
    queue.work(held.handler);
    const result = roles.other.collection(Jobs).run("awaited");
    await nodes.until(() => held.all.length === 1);
    await queue.add("next");
    await nodes.sleep(100);
    await makeBusy(roles);
    held.at(0).resolve();
    within(2 * HOP_MS + PROMPT_MS, await msOf(nodes, result));
    held.at(1).resolve();
  },
);

scenario("a watcher on the third member is at most 5 ms late, during a burst and at its end", async (nodes) => {
  const { writer, other } = await start(nodes);
  const [writtenMs, seenMs]: [number[], number[]] = [[], []];
  const watching = (async () => {
    for await (const _ of other.collection(Counts).watch()) if (seenMs.push(nodes.nowMs()) === 40) return;
  })();
  for (let count = 0; count < 40; count++) {
    await writer.collection(Counts).set("a", count);
    writtenMs.push(nodes.nowMs());
    if (count % 3 === 1) await (await writer.collection(Locks).acquire("a")).release();
  }
  await nodes.within(100, watching);
  const lagMs = Math.max(...seenMs.map((ms, at) => ms - (writtenMs[at] as number)));
  ok(lagMs > PROMPT_MS, "the entries were delayed");
  within(DELAY_MS + PROMPT_MS, lagMs);
});

scenario("uncontended locks and a busy queue reach the third member late, by at most 5 ms", async (nodes) => {
  const { writer, other } = await start(nodes);
  const [queue, held] = [writer.collection(Jobs), new Held()];
  queue.work(held.handler);
  await queue.add("long");
  await nodes.until(() => held.all.length === 1);
  const lock = async () => (await writer.collection(Locks).acquire("a")).release();
  for (const call of [lock, () => queue.add("waiting")]) {
    await nodes.sleep(100);
    for (let count = 0; count < 3; count++) await call();
    const lagMs = await msOf(nodes, other.when.reaches(writer.position));
    ok(lagMs > PROMPT_MS, "the entries were delayed");
    within(DELAY_MS + PROMPT_MS, lagMs);
  }
  equal(other.collection(Jobs).counts.waiting, 3);
  await queue.clear();
  held.at(0).resolve();
});
