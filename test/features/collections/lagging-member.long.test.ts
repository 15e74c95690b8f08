// A member whose replica is more than a lease behind, because an import elsewhere takes long to reach it.
import { deepEqual, equal, ok } from "node:assert/strict";
import { type CollectionGroup, defineLocks, defineMap, type Lease } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Held, soon, summary } from "../queues/setup.ts";
import { Chores, importFor, LEASE, openShop, Tills, watchHolders } from "./lagging-kit.ts";

const Seats = defineLocks("seats", { permits: 2 });
const Offices = defineMap<string, boolean>("offices");
const VOTERS = ["ada", "bob", "cyd"];

for (const [title, name, voters] of [
  ["an observer", "branch", VOTERS],
  ["an observer of a sole voter", "branch", ["ada"]],
  ["a follower", "cyd", VOTERS],
] as const) {
  scenario(`${title} keeps its locks, permits, leased keys and jobs during an import`, async (nodes) => {
    const { head, all } = await openShop(nodes, voters);
    const own = all[[...voters, "branch"].indexOf(name)] as CollectionGroup;
    const held = new Held();
    own.collection(Chores).work(held.handler, LEASE);
    await head.collection(Chores).add("sweep", { id: "sweep" });
    await own.collection(Offices).set(name, true, LEASE);
    const leases = [await own.collection(Tills).acquire("a", LEASE), await own.collection(Seats).acquire("a", LEASE)];
    await soon(nodes, () => held.all.length === 1);
    const { job, resolve } = held.at(0);

    const position = await importFor(nodes, head, { name });
    await nodes.sleep(2 * LEASE.leaseMs);
    ok(own.position < position, "the member is still behind");
    equal(await head.collection(Tills).tryAcquire("a"), undefined);
    ok(head.collection(Offices).has(name));
    await nodes.within(20_000, own.when.reaches(position));
    await nodes.sleep(LEASE.leaseMs);
    for (const { isHeld, signal } of [...leases, job]) deepEqual([isHeld, signal.aborted], [true, false]);
    resolve();
    await soon(nodes, () => summary(head.collection(Chores), "sweep") === "done 1");
  });
}

scenario("a lagging observer keeps its lock through a change of leader", async (nodes) => {
  const voters = VOTERS.map(async (name) => (await nodes.start(name)).collections.join("shop", { expect: 3 }));
  const [ada, bob] = (await Promise.all(voters)) as [CollectionGroup, CollectionGroup];
  const branch = (await nodes.start("branch")).collections.join("shop", { leadership: "observer" });
  const lease = await branch.collection(Tills).acquire("a");
  const position = await importFor(nodes, ada, { ms: 21_000 });
  await nodes.sleep(3_000);
  await ada.transferLeadership(nodes.network(bob.isLeader ? "ada" : "bob").peerId);
  await nodes.sleep(15_000);
  ok(branch.position < position, "the observer is still behind");
  ok(lease.isHeld);
});

scenario("a confirmation that was slow to arrive ends before the next holder starts", async (nodes) => {
  const { head, branch } = await openShop(nodes, ["ada"]);
  const lease = await branch.collection(Tills).acquire("a", LEASE);
  let next: Lease | undefined;
  void head
    .collection(Tills)
    .acquire("a", LEASE)
    .then((granted) => (next = granted));
  // Answers wait for up to a second behind the log. The cut follows a slow one, before the next renewal.
  await importFor(nodes, head, { bytesPerSecond: 1_100_000, ms: 14_000 });
  await nodes.sleep(LEASE.leaseMs);
  const renewed = head.position;
  await soon(nodes, () => head.position > renewed);
  await nodes.sleep(LEASE.leaseMs / 4);
  nodes.deafen(["ada"], ["branch"]);
  ok(lease.isHeld);
  await watchHolders(nodes, LEASE.leaseMs, () => [lease, next]);
  deepEqual([lease.signal.aborted, next?.isHeld], [true, true]);
});

scenario("a lagging observer does not use a grant that has expired, although it keeps another lock", async (nodes) => {
  const { head, branch } = await openShop(nodes);
  const kept = await branch.collection(Tills).acquire("kept", { leaseMs: 15_000 });
  const first = await head.collection(Tills).acquire("a", LEASE);
  let late: Lease | undefined;
  const waiting = branch
    .collection(Tills)
    .acquire("a", LEASE)
    .then((granted) => (late = granted));
  await nodes.sleep(100);
  // The observer learns of its grant between two imports, and of the expiry only after both.
  await importFor(nodes, head);
  await first.release();
  const position = await importFor(nodes, head, { ms: 6_000 });
  nodes.deafen(VOTERS, ["branch"]);
  const second = await head.collection(Tills).acquire("a", LEASE);
  nodes.heal();
  while (branch.position < position) await watchHolders(nodes, 1_000, () => [second, late]);
  ok(kept.isHeld);
  await second.release();
  ok((await nodes.within(10_000, waiting)).token > second.token);
});

scenario("a lagging observer gives up a cancelled job within a lease, and keeps its other job", async (nodes) => {
  const { head, branch } = await openShop(nodes);
  const held = new Held();
  for (const id of ["sweep", "dust"]) await head.collection(Chores).add(id, { id });
  branch.collection(Chores).work(held.handler, { ...LEASE, concurrency: 2 });
  await soon(nodes, () => held.all.length === 2);
  const position = await importFor(nodes, head);
  await nodes.sleep(LEASE.leaseMs);
  await head.collection(Chores).cancel("sweep");
  await nodes.sleep(LEASE.leaseMs);
  ok(branch.position < position, "the observer is still behind");
  deepEqual(
    held.all.map(({ job }) => [job.id, job.isHeld, job.signal.aborted]),
    [
      ["sweep", false, true],
      ["dust", true, false],
    ],
  );
  for (const { resolve } of held.all) resolve();
});

scenario("`finish` succeeds on an observer that learns of it more than a lease later", async (nodes) => {
  const { head, branch } = await openShop(nodes);
  const held = new Held();
  branch.collection(Chores).work(held.handler, LEASE);
  await head.collection(Chores).add("sweep", { id: "sweep" });
  await soon(nodes, () => held.all.length === 1);
  await importFor(nodes, head, { ms: 10_000 });
  const { job, resolve } = held.at(0);
  await job.finish(() => {});
  equal(summary(branch.collection(Chores), "sweep"), "done 1");
  resolve();
});
