// Queues through elections, snapshots, restarts and restores.
import { deepEqual, equal, ok } from "node:assert/strict";
import { type CollectionGroup, defineList, defineMap, defineQueue, Rejection } from "../../../src/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { join, snapshotsOf, three, withoutAnswers } from "../collections/members.ts";
import { codeOf, countsOf, Held, LEASE, observer, outcomeOf, soon, summary, times, voter } from "./setup.ts";

const NAMES = ["ada", "bob", "cyd"];
const Jobs = defineQueue<string, string>("jobs");
const Others = defineQueue<string, string>("others-jobs");
const Sums = defineMap<string, number>("sums");
const Events = defineList<string>("events");

scenario("running jobs, delays and calls of `run` continue when the leader is killed", async (nodes) => {
  const groups = await three(nodes);
  const leader = groups.findIndex((group) => group.isLeader);
  const own = groups[(leader + 1) % 3] as CollectionGroup;
  const [jobs, sums, held] = [own.collection(Jobs), own.collection(Sums), new Held<string, string>()];
  jobs.work(held.handler, { concurrency: 3 });
  const results = [jobs.run("returns"), jobs.run("finishes"), jobs.run("delayed", { delayMs: 500 })];
  await soon(nodes, () => held.all.length === 2);
  nodes.kill(NAMES[leader] as string);
  held.at(0).resolve("returned");
  await nodes.within(
    10_000,
    held.at(1).job.finish((on) => {
      on(sums).increment("n");
      return "finished";
    }),
  );
  held.at(1).resolve("ignored");
  await soon(nodes, () => held.all.length === 3);
  held.at(2).resolve("on time");
  deepEqual(await nodes.within(1_000, Promise.all(results)), ["returned", "finished", "on time"]);
  deepEqual([held.values, sums.get("n")], [["returns", "finishes", "delayed"], 1]);
});

scenario("`run`, `finish` and `watch` get their outcomes from a snapshot", async (nodes) => {
  const groups = await three(nodes);
  const [leader, follower] = [true, false].map((is) => groups.find(({ isLeader }) => isLeader === is)) as typeof groups;
  const Brief = defineQueue<string, string>("brief", { keepDoneMs: 0 });
  leader.collection(Brief).work(({ value }) => (value === "bad" ? Promise.reject(new Rejection("bad")) : value));
  const [jobs, sums, held] = [follower.collection(Brief), follower.collection(Sums), new Held<string, string>()];
  const Mine = defineQueue<string, string>("mine", { keepDoneMs: 0 });
  const mine = follower.collection(Mine);
  mine.work(held.handler, { leaseMs: 60_000, concurrency: 2 });
  await mine.addMany(["finishes", "cancelled"].map((id) => ({ id, value: id })));
  await soon(nodes, () => held.all.length === 2);
  const seen = new Map<string, string>();
  const watching = (async () => {
    for await (const { id, job } of mine.watch({ initial: true })) job ? seen.set(id, job.state) : seen.delete(id);
  })();
  const { name, calls } = await withoutAnswers(nodes, groups, () => {
    void leader.collection(defineQueue("mine")).cancel("cancelled");
    const finishing = held.at(0).job.finish((on) => {
      on(sums).increment("n");
      return "finished";
    });
    return [finishing, jobs.run("good"), jobs.run("bad")].map(outcomeOf);
  });
  deepEqual(await nodes.within(20_000, Promise.all(calls)), ["finished", "good", "job-failed bad"]);
  deepEqual([snapshotsOf(nodes, name), sums.get("n")], [1, 1]);
  await soon(nodes, () => held.at(1).job.signal.aborted);
  deepEqual([held.at(0).job.signal.aborted, codeOf(held.at(1).job.signal.reason)], [false, "job-failed cancelled"]);
  await soon(nodes, () => !seen.has("finishes"));
  deepEqual([...seen], [["cancelled", "cancelled"]]);
  await follower.close();
  await watching;
});

scenario("a worker finds the job that it took in a snapshot, and runs it once", async (nodes) => {
  const groups = await three(nodes);
  const follower = groups.find((group) => !group.isLeader) as CollectionGroup;
  const [jobs, held] = [follower.collection(Jobs), new Held<string, string>()];
  jobs.work(held.handler, { leaseMs: 60_000 });
  await jobs.addMany(["first", "second"].map((id) => ({ id, value: id })));
  await soon(nodes, () => held.all.length === 1);
  const { name, other } = await withoutAnswers(nodes, groups, () => [Promise.resolve(held.at(0).resolve("done"))]);
  deepEqual([held.values, summary(other.collection(Jobs), "second")], [["first"], "running 1"]);
  await soon(nodes, () => held.all.length === 2, 20_000);
  held.at(1).resolve("done");
  await soon(nodes, () => jobs.counts.done === 2);
  deepEqual([snapshotsOf(nodes, name), summary(jobs, "first"), summary(jobs, "second")], [1, "done 1", "done 1"]);
});

for (const how of ["restart from disk", "restore from a backup"]) {
  scenario(`every job is as it was after a ${how}, and a running one runs again`, async (nodes) => {
    const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
    const before = await voter(nodes, "ada", { disk });
    const [old, held] = [before.collection(Jobs), new Held<string, string>()];
    old.work(held.handler, LEASE);
    await old.addMany([
      ...["failed", "running", "waiting"].map((id) => ({ id, value: id, key: "k" })),
      { id: "delayed", value: "delayed", delayMs: 10_000 },
      { id: "blocked", value: "blocked", after: [{ queue: "jobs", id: "waiting" }] },
    ]);
    await soon(nodes, () => held.all.length === 1);
    held.at(0).reject(new Rejection("bad"));
    await soon(nodes, () => held.all.length === 2);
    await held.at(1).job.save("half");
    const ids = ["failed", "running", "waiting", "delayed", "blocked"];
    const expected = ids.map((id) => old.get(id));
    const from: Uint8Array[] = [];
    for await (const part of before.export()) from.push(part);
    nodes.kill("ada");
    const elsewhere = { network: "other", bootstrap: [], hasUnseenHistory: true, from };
    const group = await (how.includes("disk") ? voter(nodes, "ada", { disk }) : voter(nodes, "eve", elsewhere));
    const jobs = group.collection(Jobs);
    deepEqual(
      ids.map((id) => jobs.get(id)),
      expected,
    );
    const seen: string[] = [];
    jobs.work(({ id, attempt, progress, token }) => {
      seen.push(`${id} ${attempt} ${progress} ${token > held.at(1).job.token}`);
      return id;
    });
    await soon(nodes, () => jobs.counts.done === 4, 11_000);
    deepEqual(seen, [
      "running 2 half true",
      ...["waiting", "blocked", "delayed"].map((id) => `${id} 1 undefined true`),
    ]);
    deepEqual([summary(jobs, "failed"), jobs.workers.length], ["failed 1 bad", 1]);
  });
}

scenario(
  "a worker on an observer keeps its job, and `run` its wait, while the voter restarts from disk",
  async (nodes) => {
    const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
    await voter(nodes, "ada", { disk });
    const jobs = (await observer(nodes, "bob")).collection(Jobs);
    const held = new Held<string, string>();
    jobs.work(held.handler);
    const result = jobs.run("x");
    await soon(nodes, () => held.all.length === 1);
    nodes.kill("ada");
    held.at(0).resolve("kept");
    await voter(nodes, "ada", { disk });
    equal(await nodes.within(10_000, result), "kept");
    equal(held.all.length, 1);
  },
);

scenario("handles start over, and `run` fails, when an in-memory group restarts from scratch", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const [jobs, others, held] = [bob.collection(Jobs), bob.collection(Others), new Held<string, string>()];
  const sums = bob.collection(Sums);
  jobs.work(held.handler, { concurrency: 2 });
  others.follow(bob.collection(Events));
  others.schedule("tick", 1_000, "tick");
  await ada.collection(Events).pushMany(times(3, () => "old"));
  const outcome = outcomeOf(jobs.run("old", { id: "x" }));
  await soon(nodes, () => held.all.length === 1 && others.counts.waiting === 4);
  nodes.kill("ada");
  nodes.invariants.onExtinct();
  const again = await voter(nodes, "ada");
  await again.collection(Events).push("new");
  await again.collection(Jobs).add("new", { id: "x" });
  equal(await nodes.within(30_000, outcome), "result-unavailable");
  await soon(nodes, () => held.all.length === 2 && others.counts.waiting === 2, 5_000);
  equal(await outcomeOf(held.at(0).job.finish((on) => `${on(sums).increment("n")}`)), "lease-lost");
  held.at(0).resolve("stale");
  await nodes.sleep(100);
  deepEqual([held.values, countsOf(jobs), sums.size], [["old", "new"], { running: 1 }, 0]);
  deepEqual(Array.from(others.jobs("waiting"), ({ value }) => value).sort(), ["new", "tick"]);
  held.at(1).resolve("fresh");
  await soon(nodes, () => summary(jobs, "x") === "done 1");
});

scenario("a member that restarts in memory gets the queue, and its limits, from a snapshot", async (nodes) => {
  const Limited = defineQueue<string>("limited", { limit: { running: 2 } });
  const groups = await three(nodes);
  const away = groups.findIndex((group) => !group.isLeader);
  const [queue, held] = [(groups[(away + 1) % 3] as CollectionGroup).collection(Limited), new Held()];
  queue.work(held.handler);
  for (let at = 0; at < 80; at++) await queue.add(`${at}`, { key: at < 40 ? "a" : `${at}` });
  await nodes.network(NAMES[away] as string).close();
  (await join(nodes, NAMES[away] as string)).collection(Limited).work(held.handler, { concurrency: 10 });
  await soon(nodes, () => held.all.length === 2, 10_000);
  await nodes.sleep(200);
  deepEqual(held.values, ["0", "40"]);
  ok(snapshotsOf(nodes, NAMES[away] as string) > 0);
});

scenario("`run` outlasts a partition that starts before its job is added, and can still be aborted", async (nodes) => {
  (await voter(nodes, "ada")).collection(Jobs).work(({ value }) => value);
  const [jobs, stop] = [(await observer(nodes, "bob")).collection(Jobs), new AbortController()];
  await jobs.run("first");
  nodes.cut(["bob"], ["ada"]);
  const [kept, aborted] = [outcomeOf(jobs.run("kept")), outcomeOf(jobs.run("aborted", { signal: stop.signal }))];
  await nodes.sleep(12_000);
  stop.abort("enough");
  equal(await nodes.within(100, aborted), "enough");
  nodes.heal();
  equal(await nodes.within(20_000, kept), "kept");
});

scenario(
  "a worker that learns from a snapshot that its job was run again does not call `onCompleted`",
  async (nodes) => {
    const groups = await three(nodes);
    const away = groups.findIndex((group) => !group.isLeader);
    const [name, leader] = [NAMES[away] as string, groups.find((group) => group.isLeader) as CollectionGroup];
    const [jobs, held, calls] = [leader.collection(Jobs), new Held<string, string>(), [] as string[]];
    groups[away]?.collection(Jobs).work(held.handler, {
      ...LEASE,
      onCompleted: () => calls.push("completed"),
      onFailed: (_, error) => calls.push(codeOf(error)),
    });
    await jobs.add("x", { id: "x" });
    await soon(nodes, () => held.all.length === 1);
    nodes.cut([name], NAMES.toSpliced(away, 1));
    held.at(0).resolve("first");
    jobs.work(() => "second");
    await nodes.sleep(12_000);
    for (let at = 0; at < 80; at++) await leader.collection(Sums).set("x", at);
    nodes.heal();
    await soon(nodes, () => calls.length > 0, 20_000);
    deepEqual(
      [snapshotsOf(nodes, name), summary(jobs, "x"), calls],
      [1, "done 2 worker-lost", ["job-failed worker-lost"]],
    );
  },
);
