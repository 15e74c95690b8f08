// Workers that freeze, die and close. The numbers in titles are those of the failure scenarios that queues were designed against.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { defineMap, defineQueue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import {
  codeOf,
  countsOf,
  Held,
  type HeldJob,
  LEASE,
  local,
  observer,
  outcomeOf,
  soon,
  summary,
  times,
  voter,
} from "./setup.ts";

const Jobs = defineQueue<string, string>("jobs");
const Chores = defineQueue<string>("chores");
const Sums = defineMap<string, number>("sums");

scenario("1: the result and the writes of a frozen worker are rejected once it has lost its job", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const [jobs, frozen, next] = [ada.collection(Jobs), new Held<string, string>(), new Held<string, string>()];
  bob.collection(Jobs).work(frozen.handler, { ...LEASE, concurrency: 3 });
  await jobs.addMany(["returns", "saves", "finishes"].map((id) => ({ id, value: id })));
  await soon(nodes, () => frozen.all.length === 3);
  const sums = bob.collection(Sums);
  const late: Promise<unknown>[] = [];
  // These calls are the first thing that the process does when it thaws.
  nodes.world.env("bob").after(1, () => {
    frozen.at(0).resolve("stale");
    late.push(outcomeOf(frozen.at(1).job.save("stale", (on) => void on(sums).increment("n"))));
    late.push(outcomeOf(frozen.at(2).job.finish((on) => `${on(sums).increment("n")}`)));
  });
  nodes.world.node("bob").pause();
  jobs.work(next.handler, { concurrency: 3 });
  await soon(nodes, () => next.all.length === 3, 8_000);
  nodes.world.node("bob").resume();
  await nodes.sleep(1_000);
  deepEqual(await nodes.within(5_000, Promise.all(late)), ["lease-lost", "lease-lost"]);
  deepEqual([countsOf(jobs), jobs.get("saves")?.progress, ada.collection(Sums).size], [{ running: 3 }, undefined, 0]);
  ok(next.at(0).job.token > frozen.at(0).job.token);
  equal(frozen.at(1).job.isHeld, false);
  for (const { resolve } of next.all) resolve("fresh");
  await soon(nodes, () => jobs.counts.done === 3);
  for (const job of jobs.jobs("done")) equal(job.state === "done" && job.result, "fresh");
  await soon(nodes, () => jobs.workers.length === 2, 5_000);
});

scenario("a `save` whose function sees a false `isHeld` fails with the reason of the signal", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const held = new Held();
  bob.collection(Chores).work(held.handler, LEASE);
  await ada.collection(Chores).add("x");
  await soon(nodes, () => held.all.length === 1);
  const { job } = held.at(0);
  nodes.world.node("bob").jumpWallClock(10_000);
  await rejects(
    job.save(1, () => void job.isHeld),
    (error) => codeOf(error) === "lease-lost" && error === job.signal.reason,
  );
});

const STOPS = {
  "returns after": ({ job, resolve }) => job.isHeld || resolve(),
  "calls `finish` after": ({ job, resolve, reject }) => job.isHeld || job.finish(() => {}).then(resolve, reject),
  "sees in `finish` that": ({ job, resolve, reject }) => job.finish(() => void job.isHeld).then(resolve, reject),
} satisfies Record<string, (held: HeldJob<string, void>) => unknown>;

for (const [how, stop] of Object.entries(STOPS)) {
  scenario(`a job is not done if its handler ${how} \`isHeld\` was false`, async (nodes) => {
    const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
    const [chores, held] = [ada.collection(Chores), new Held()];
    bob.collection(Chores).work(held.handler, { ...LEASE, attempts: 1 });
    await chores.add("x", { id: "x" });
    await soon(nodes, () => held.all.length === 1);
    // Long enough for the worker to doubt its lease, but not for the group to end it.
    nodes.world.env("bob").after(1, () => stop(held.at(0)));
    nodes.world.node("bob").pause();
    await nodes.sleep(0.93 * LEASE.leaseMs);
    nodes.world.node("bob").resume();
    await soon(nodes, () => chores.counts.running === 0);
    equal(summary(chores, "x"), "failed 1 worker-lost");
  });
}

scenario("2: the writes of `finish` count once if the worker is killed before, during or after it", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const [chores, held] = [ada.collection(Chores), new Held()];
  bob.collection(Chores).work(held.handler, { ...LEASE, concurrency: 3 });
  await chores.addMany(["after", "during", "before"].map((id) => ({ id, value: id })));
  await soon(nodes, () => held.all.length === 3);
  const sums = bob.collection(Sums);
  await held.at(0).job.finish((on) => on(sums).increment("after"));
  nodes.deafen(["bob"], ["ada"]);
  held
    .at(1)
    .job.finish((on) => on(sums).increment("during"))
    .catch(() => {});
  await soon(nodes, () => chores.counts.done === 2);
  nodes.kill("bob");
  const own = ada.collection(Sums);
  chores.work((job) => job.finish((on) => on(own).increment(job.id)));
  await soon(nodes, () => chores.counts.done === 3, 8_000);
  deepEqual(Object.fromEntries(own), { after: 1, during: 1, before: 1 });
  deepEqual([summary(chores, "during"), summary(chores, "before")], ["done 1", "done 2 worker-lost"]);
});

scenario("3: a job that kills its process fails as `worker-lost` after its attempts", async (nodes) => {
  const chores = (await voter(nodes, "ada")).collection(Chores);
  const outcome = outcomeOf(chores.run("poison", { id: "poison" }));
  for (const attempt of [1, 2]) {
    const held = new Held();
    (await observer(nodes, "bob")).collection(Chores).work(held.handler, { ...LEASE, attempts: 2 });
    await soon(nodes, () => held.all.length === 1, 8_000);
    equal(held.at(0).job.attempt, attempt);
    nodes.kill("bob");
  }
  equal(await nodes.within(6_000, outcome), "job-failed worker-lost");
  deepEqual([summary(chores, "poison"), chores.workers], ["failed 2 worker-lost", []]);
});

scenario("4: a job that outlasts three leases runs once", async (nodes) => {
  const [chores, held] = [(await voter(nodes, "ada")).collection(Chores), new Held()];
  for (const _ of [1, 2]) chores.work(held.handler, LEASE);
  await chores.add("slow", { id: "slow" });
  await nodes.sleep(3.5 * LEASE.leaseMs);
  deepEqual([held.values, held.at(0).job.isHeld], [["slow"], true]);
  held.at(0).resolve();
  await soon(nodes, () => summary(chores, "slow") === "done 1");
});

local("5: a job whose handler throws while its worker closes is delayed", async (shop) => {
  const [chores, held] = [shop.collection(Chores), new Held()];
  const worker = chores.work(held.handler);
  await chores.addMany(["a", "b"].map((id) => ({ id, value: id })));
  await shop.advance(0);
  const closing = worker.close();
  await shop.advance(100);
  held.at(0).reject(new Error("the database is closed"));
  await closing;
  deepEqual([summary(chores, "a"), summary(chores, "b"), chores.workers], ["delayed 1 error", "waiting 0", []]);
  equal(await worker.closed, undefined);
});

scenario("6: a job goes back with no attempt spent when the signal of `close` aborts", async (nodes) => {
  const [chores, held] = [(await voter(nodes, "ada")).collection(Chores), new Held()];
  const worker = chores.work(held.handler, { attempts: 1, attemptTimeoutMs: 3_600_000, leaseMs: 3_600_000 });
  await chores.add("x", { id: "x" });
  await soon(nodes, () => held.all.length === 1);
  const stop = new AbortController();
  const closing = worker.close({ signal: stop.signal });
  await nodes.sleep(500);
  equal(held.at(0).job.signal.aborted, false);
  stop.abort();
  await nodes.within(100, closing);
  deepEqual([codeOf(held.at(0).job.signal.reason), summary(chores, "x")], ["closed", "waiting 0"]);
  await rejects(held.at(0).job.save(1), { code: "closed" });
  chores.work(() => {}, { attempts: 1 });
  await soon(nodes, () => summary(chores, "x") === "done 1");
});

for (const what of ["its network closes", "its group closes", "its node leaves the group"]) {
  scenario(`7: a handler can add and run jobs while ${what}`, async (nodes) => {
    const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
    const [chores, jobs] = [bob.collection(Chores), bob.collection(Jobs)];
    ada.collection(Jobs).work(({ value }) => value.toUpperCase());
    const worker = chores.work(async () => {
      await nodes.sleep(1_000);
      await chores.add(await jobs.run("next"), { id: "next" });
    });
    const schedule = chores.schedule("daily", 86_400_000, "x");
    await chores.add("first", { id: "first" });
    const waiting = outcomeOf(jobs.run("late", { id: "late", delayMs: 3_600_000 }));
    await soon(nodes, () => chores.counts.running === 1);
    const closed = what.includes("network") ? nodes.network("bob") : bob;
    await nodes.within(2_000, what.includes("leaves") ? bob.leave() : closed.close());
    const seen = ada.collection(Chores);
    deepEqual([summary(seen, "first"), seen.get("next")?.value, seen.workers], ["done 1", "NEXT", []]);
    deepEqual([await worker.closed, await schedule.closed, await waiting], [undefined, undefined, "closed"]);
    equal(summary(ada.collection(Jobs), "late"), "delayed 0");
  });
}

scenario("a worker and its network close in bounded time without a leader, and leave no timer", async (nodes) => {
  const [, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const [chores, held] = [bob.collection(Chores), new Held()];
  const options = { attemptTimeoutMs: 3_600_000, leaseMs: 3_600_000 };
  const first = chores.work(held.handler, options);
  chores.work(held.handler, options);
  await chores.addMany(times(2, () => ({ value: "x" })));
  await soon(nodes, () => held.all.length === 2);
  nodes.kill("ada");
  await nodes.within(1_100, first.close({ signal: AbortSignal.abort() }));
  await nodes.within(12_000, nodes.network("bob").close());
  deepEqual(
    held.all.map(({ job }) => codeOf(job.signal.reason)),
    ["closed", "closed"],
  );
});

local("10: the slot and key of a handler that ignores its timeout are free after `leaseMs`", async (shop) => {
  const [chores, held] = [shop.collection(Chores), new Held()];
  chores.work(held.handler, { ...LEASE, attemptTimeoutMs: 1_000, attempts: 1 });
  await chores.addMany(["stuck", "next"].map((id) => ({ id, value: id, key: "k" })));
  await shop.advance(1_000);
  deepEqual(
    [codeOf(held.at(0).job.signal.reason), summary(chores, "stuck")],
    ["job-failed timeout", "failed 1 timeout"],
  );
  await shop.advance(LEASE.leaseMs - 1);
  deepEqual(held.values, ["stuck"]);
  await shop.advance(1);
  deepEqual(held.values, ["stuck", "next"]);
  held.at(0).resolve();
  await shop.advance(0);
  deepEqual([summary(chores, "stuck"), summary(chores, "next")], ["failed 1 timeout", "running 1"]);
});

scenario("11: cancelling a job on another node aborts its signal, and no result counts", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const [jobs, held, sums] = [ada.collection(Jobs), new Held<string, string>(), bob.collection(Sums)];
  bob.collection(Jobs).work(held.handler, { concurrency: 2 });
  const outcomes = ["early", "racing"].map((id) => outcomeOf(jobs.run(id, { id })));
  await soon(nodes, () => held.all.length === 2);
  equal((await jobs.cancel("early")).result, true);
  await soon(nodes, () => held.at(0).job.signal.aborted, 50);
  equal(codeOf(held.at(0).job.signal.reason), "job-failed cancelled");
  held.at(0).resolve("too late");
  nodes.deafen(["bob"], ["ada"]);
  await jobs.cancel("racing");
  const finishing = outcomeOf(held.at(1).job.finish((on) => `${on(sums).increment("n")}`));
  await nodes.sleep(50);
  nodes.heal();
  deepEqual(await Promise.all([finishing, ...outcomes]), Array(3).fill("job-failed cancelled"));
  held.at(1).resolve("too late");
  await soon(nodes, () => jobs.workers[0]?.running === 0);
  deepEqual([countsOf(jobs), sums.size], [{ cancelled: 2 }, 0]);
});

scenario("19: a worker on the leader leaves the others their share of jobs that trickle in", async (nodes) => {
  const groups = [await voter(nodes, "ada"), await observer(nodes, "bob"), await observer(nodes, "cyd")] as const;
  for (const [at, group] of groups.entries()) group.collection(Jobs).work(() => `${at}`, { concurrency: 10 });
  const jobs = groups[0].collection(Jobs);
  await soon(nodes, () => jobs.workers.length === 3);
  const workers: string[] = [];
  for (let count = 0; count < 30; count++) {
    workers.push(await jobs.run("x"));
    await nodes.sleep(10);
  }
  deepEqual(
    times(3, (at) => workers.filter((one) => one === `${at}`).length),
    [10, 10, 10],
  );
});
