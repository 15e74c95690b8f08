import { deepEqual, ok } from "node:assert/strict";
import { type CollectionGroup, defineQueue } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { observer, voter } from "./setup.ts";

const Reports = defineQueue<null>("reports");
const DAY_MS = 86_400_000;
/** Long enough for three searches. */
const SEARCHES_MS = 65_000;

const schedule = (group: CollectionGroup, id: string) => group.collection(Reports).schedule(id, DAY_MS, null);

/** Leaves schedules that no node has open. */
async function abandon(nodes: Nodes, group: CollectionGroup, ...ids: string[]): Promise<void> {
  const handles = ids.map((id) => schedule(group, id));
  const isListed = (): boolean =>
    ids.every((id) =>
      group
        .collection(Reports)
        .schedules()
        .some((one) => one.id === id),
    );
  await nodes.within(10_000, nodes.until(isListed));
  await Promise.all(handles.map((handle) => handle.close()));
}

async function expectNoReport(nodes: Nodes, names: readonly string[], forMs: number): Promise<void> {
  for (const endMs = nodes.nowMs() + forMs; nodes.nowMs() < endMs; await nodes.sleep(1_000)) {
    const problems = names.flatMap((name) => nodes.network(name).status().problems);
    deepEqual(
      problems.filter(({ code }) => code === "schedule-abandoned"),
      [],
    );
  }
}

scenario("a schedule that no member has open is reported until it is opened or removed", async (nodes) => {
  const shop = await voter(nodes, "ada");
  const other = await observer(nodes, "bob");
  await abandon(nodes, other, "clinic 7", "clinic 8");
  await expectNoReport(nodes, ["ada"], 19_000);
  const advice =
    /`clinic 7` and 1 more in queue `reports`.*at every start.*obsolete.*unschedule shop\/reports 'clinic 7'/;
  await expectProblem(nodes, "ada", "schedule-abandoned", advice);
  await shop.collection(Reports).unschedule("clinic 7");
  await nodes.sleep(1_500);
  await expectProblem(nodes, "ada", "schedule-abandoned", /`clinic 8` in queue/);
  schedule(other, "clinic 8");
  await expectResolved(nodes, "ada", "schedule-abandoned", 25_000);
  await expectNoReport(nodes, ["ada", "bob"], SEARCHES_MS);
});

scenario("an unreachable voter counts as running every schedule", async (nodes) => {
  const names = ["ada", "bob", "cyd"];
  const groups: CollectionGroup[] = [];
  for (const name of names) groups.push((await nodes.start(name)).collections.join("shop", { expect: 3 }));
  await Promise.all(groups.map((group) => group.when.online()));
  const [shop, , last] = groups as [CollectionGroup, CollectionGroup, CollectionGroup];
  if (!shop.isLeader) await shop.transferLeadership(nodes.network("ada").peerId);
  const handle = schedule(last, "nightly");
  await expectNoReport(nodes, names, SEARCHES_MS);
  nodes.cut(["cyd"], ["ada", "bob"]);
  await expectNoReport(nodes, names, SEARCHES_MS);
  nodes.heal();
  await handle.close();
  await expectProblem(nodes, "ada", "schedule-abandoned", /`nightly`/);
});

scenario(
  "an observer that is not connected to the leader answers for its schedules",
  async (nodes) => {
    const shop = await voter(nodes, "ada");
    await observer(nodes, "bob");
    const distant = await observer(nodes, "cyd");
    await abandon(nodes, shop, "obsolete");
    schedule(distant, "current");
    await nodes.sleep(1_000);
    nodes.cut(["cyd"], ["ada"]);
    await nodes.sleep(15_000);
    ok(!shop.members.some(({ id }) => id === nodes.network("cyd").peerId));
    await nodes.sleep(SEARCHES_MS);
    // With this seed, the leader's discovery does not list the observer either, for two searches in a row.
    for (let check = 0; check < 45; check++, await nodes.sleep(10_000))
      await expectProblem(nodes, "ada", "schedule-abandoned", /`obsolete` in queue/);
  },
  [11],
);

scenario("a search of more schedules than fit into one question finds the one that is abandoned", async (nodes) => {
  const shop = await voter(nodes, "ada");
  const other = await observer(nodes, "bob");
  for (let number = 0; number < 40; number++) schedule(other, `${number}`.padStart(500, "a"));
  await abandon(nodes, shop, "last");
  await expectProblem(nodes, "ada", "schedule-abandoned", /`last` in queue/);
});
