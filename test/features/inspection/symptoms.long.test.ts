// The status reports that work fails, whatever the cause, and stays quiet in the ordinary life of a service.

import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { groupInternalsOf, type JoinedMember } from "../../../src/groups/index.ts";
import { completeBackup, readRevision } from "../../../src/operate/backup.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { simulate } from "../../support/simulate.ts";
import { answerAtDial, keepsConnections, startCluster } from "../groups/peers/stalled-links-kit.ts";
import { statusCommand } from "./status-kit.ts";
import {
  blockLeaders,
  codesOf,
  dropLink,
  fillDisks,
  keepCalling,
  loggedSymptoms,
  type Member,
  NAMES,
  seriesOf,
  startShop,
} from "./symptoms-kit.ts";

const GROUP_SECRET = "the secret of both groups";
const brokenQuery =
  ({ orders }: Member) =>
  () =>
    orders.query({ price: "throw" });

scenario("calls that keep failing open one advisory problem, which ends a minute after they stop", async (nodes) => {
  const { ada, bob, cyd } = await startShop(nodes);
  const fail = (forMs: number) => Promise.all([bob, cyd].map((one) => keepCalling(nodes, forMs, brokenQuery(one))));
  await ada.orders.execute({ pay: "cash" });
  await fail(20_000);
  deepEqual(codesOf(bob), []);
  await fail(10_000);
  deepEqual([ada, bob, cyd].map(codesOf), [[], ["calls-failing"], ["calls-failing"]]);
  const { json, text } = await statusCommand(nodes)();
  deepEqual(
    [json.verdict, json.problems.map(({ code, level, groups }) => [code, level, groups])],
    ["well", [["calls-failing", "advisory", ["orders"]]]],
  );
  match(text, /^▲ calls to group `orders` keep failing with `query-failed`: [^[]* \[calls-failing\]$/m);
  match(text, /^orders +61 +\d+ ms on \w+ +60 +query-failed: 30 on bob, 30 on cyd$/m);
  doesNotMatch(JSON.stringify(json), /4242/);
  ok(bob.network.status().ready);
  await expectProblem(nodes, "bob", "calls-failing", /a query throws, so fix it or roll back/);
  await expectResolved(nodes, "bob", "calls-failing", 61_000);
  await nodes.sleep(5_000);
  doesNotMatch((await statusCommand(nodes)()).text, /CALLS TO/);
});

scenario("rare calls that all fail open the problem too", async (nodes) => {
  const { bob } = await startShop(nodes);
  await keepCalling(nodes, 170_000, brokenQuery(bob), 30_000);
  deepEqual(codesOf(bob), ["calls-failing"]);
});

scenario("failures among a thousand times as many calls open no problem", async (nodes) => {
  const { bob } = await startShop(nodes);
  const calls = () => Array.from({ length: 1_100 }, () => bob.orders.query({ price: "" }, { consistency: "weak" }));
  await keepCalling(nodes, 60_000, () => Promise.all([...calls(), brokenQuery(bob)()]), 5_500);
  deepEqual(loggedSymptoms(nodes), []);
});

scenario("failures that a lost quorum explains open no second problem, even after it is back", async (nodes) => {
  const { bob } = await startShop(nodes);
  nodes.cut(["bob"], ["ada", "cyd"]);
  await keepCalling(nodes, 90_000, () => bob.orders.execute({ pay: "cash" }, { timeoutMs: 1_000 }));
  ok(codesOf(bob).includes("no-quorum"));
  nodes.heal();
  await nodes.sleep(30_000);
  deepEqual(loggedSymptoms(nodes), []);
});

scenario("a leader that keeps changing is reported, with the reasons that the former leaders know", async (nodes) => {
  const { ada, bob, cyd } = await startShop(nodes);
  nodes.cut(["ada"], ["bob", "cyd"]);
  await nodes.sleep(5_000);
  nodes.heal();
  await nodes.sleep(3_000);
  await blockLeaders(nodes, [ada, bob, cyd], 2);
  deepEqual(
    ada.network.status().problems.filter(({ group }) => group === "orders"),
    [],
  );
  await blockLeaders(nodes, [ada, bob, cyd], 2);
  const { json, text } = await statusCommand(nodes)();
  deepEqual([json.verdict, json.problems.map(({ code }) => code)], ["well", ["leader-changing"]]);
  match(text, /^orders +5 failovers$/m);
  match(text, /^orders +ada lost the leadership once, because it lost contact with the majority$/m);
  match(text, /^orders +\w+ lost the leadership .*, because its event loop was blocked for up to [34]\.\d s$/m);
  equal(seriesOf(ada.network, "group_recent_leadership_losses", "orders")["cut-off"], 1);
  await expectProblem(nodes, "ada", "leader-changing", /`orders` keeps changing, .* blocked event loop/);
  await expectResolved(nodes, "ada", "leader-changing", 300_000);
  await nodes.sleep(5_000);
  deepEqual([ada, bob, cyd].flatMap(codesOf), []);
});

scenario("leadership transfers are not failovers", async (nodes) => {
  const { ada, bob, cyd } = await startShop(nodes);
  for (const { network } of [bob, cyd, ada, bob, cyd, ada]) await ada.orders.transferLeadership(network.peerId);
  await nodes.sleep(2_000);
  equal((await statusCommand(nodes)()).json.groups[0]?.instability, undefined);
});

scenario("a link that keeps dropping is blamed on the network, and no message advises a restart", async (nodes) => {
  const { ada, bob, cyd } = await startShop(nodes);
  await dropLink(nodes, 3);
  deepEqual(codesOf(ada), []);
  await dropLink(nodes, 1);
  const { json, text } = await statusCommand(nodes)();
  deepEqual([json.verdict, json.problems.map(({ code }) => code)], ["well", ["link-dropping", "link-dropping"]]);
  match(
    json.problems.map(({ message }) => message).join(),
    /ada: `cyd` .* answers, but has reconnected 4 times .* MTU/,
  );
  match(text, /^orders +ada ↔ cyd reconnected 4 times$/m);
  deepEqual([codesOf(bob), seriesOf(cyd.network, "group_recent_reconnections", "shop")], [[], { "": 4 }]);
  nodes.cut(["ada"], ["cyd"]);
  await nodes.sleep(15_000);
  const lost = ada.network.status().problems.find(({ code }) => code === "voter-lost");
  match(lost?.message ?? "", /It has reconnected 4 times in 5 minutes, so check the network to it and its MTU$/);
  nodes.heal();
  await expectProblem(nodes, "cyd", "link-dropping", /^`ada` .* A restart will not help/);
  await expectResolved(nodes, "cyd", "link-dropping", 300_000);
  await nodes.sleep(5_000);
  deepEqual([ada, cyd].flatMap(codesOf), []);
});

scenario("a link that keeps stalling counts once each time, and its node is not advised to recover", async (nodes) => {
  const { ada } = await startShop(nodes);
  for (let left = 4; left > 0; left--) {
    for (const other of ["10.0.0.1:7000", "10.0.0.2:7000"]) nodes.wire.halfOpen(other, "10.0.0.3:7000");
    await nodes.sleep(20_000);
  }
  deepEqual(seriesOf(ada.network, "group_recent_reconnections", "orders"), { "": 4 });
  nodes.cut(["cyd"], ["ada", "bob"]);
  await nodes.sleep(15_000);
  await expectProblem(
    nodes,
    "cyd",
    "no-quorum",
    /their links keep dropping, so check the network to them and its MTU$/,
  );
});

test("a trial connection that is dropped is not a reconnection", () =>
  simulate(
    async (sim) => {
      const cluster = await startCluster(sim);
      ok((await keepsConnections(cluster, () => answerAtDial(cluster, 2))) > 0);
      for (const { node } of cluster.members)
        deepEqual(seriesOf(node.network, "group_recent_reconnections", "shop-0"), {});
    },
    { seeds: 1 },
  ));

scenario("a member in a crash loop is not a link that keeps dropping", async (nodes) => {
  const { start } = await startShop(nodes);
  for (let left = 6; left > 0; left--) {
    nodes.kill("cyd");
    await (await start("cyd")).network.when.ready();
    await nodes.sleep(3_000);
  }
  deepEqual(loggedSymptoms(nodes), []);
});

scenario(
  "a continuous backup that has stopped is a note, unlike one that has moved to a different member",
  async (nodes) => {
    const { ada, bob } = await startShop(nodes);
    const status = statusCommand(nodes);
    const backUp = async ({ network: { clock }, orders }: Member) => {
      const joined = groupInternalsOf(orders) as unknown as JoinedMember;
      const collections = { positionBeforeRenewals: () => 0 } as never;
      await readRevision({ collections, clock }, joined, 10_000, new AbortController().signal);
      completeBackup({ clock }, joined);
    };
    await backUp(ada);
    await keepCalling(nodes, 130_000, () => backUp(bob), 10_000);
    deepEqual((await status()).json.notes, []);
    await nodes.sleep(120_000);
    const { json, text } = await status();
    equal(json.verdict, "well");
    match(text, /^· no member .* continuous backup of group `orders` for 2 min/m);
  },
);

scenario("a hidden group shows its symptoms only to its members", async (nodes) => {
  const { ada, bob, cyd } = await startShop(nodes, { groupSecret: GROUP_SECRET });
  await dropLink(nodes, 4);
  await blockLeaders(nodes, [ada, bob, cyd], 4);
  await keepCalling(nodes, 30_000, brokenQuery(bob));
  const status = statusCommand(nodes);
  const { survey, json } = await status();
  deepEqual(new Set(json.problems.map(({ level }) => level)), new Set(["advisory"]));
  doesNotMatch(JSON.stringify(survey), /orders|query-failed|"calls":|"instability":|reconnected/);
  match((await status(GROUP_SECRET)).text, /^orders .* query-failed: 30 on bob$/m);
});

for (const groupSecret of [undefined, GROUP_SECRET]) {
  scenario(
    `a ${groupSecret ? "hidden " : ""}group whose majority cannot store is down, and keeps its leader`,
    async (nodes) => {
      const shop = await startShop(nodes, groupSecret === undefined ? {} : { groupSecret });
      const status = statusCommand(nodes);
      await fillDisks(nodes, shop, "bob");
      equal((await status()).json.verdict, "degraded");
      await fillDisks(nodes, shop, "cyd");
      const { json, text } = await status();
      const stopped = json.groups.filter(({ takesWrites }) => !takesWrites);
      deepEqual(
        [json.verdict, stopped.map(({ leader, isElecting, cannotStore }) => [leader, isElecting, cannotStore])],
        ["down", [[groupSecret ? null : "ada", false, true]]],
      );
      match(text, groupSecret ? /^✗ /m : /^ada .* leader: orders, shop$/m);
      doesNotMatch(text, /\bnone\b/);
      await keepCalling(nodes, 60_000, () => shop.ada.orders.execute({ pay: "cash" }));
      deepEqual(loggedSymptoms(nodes), []);
      shop.diskOf("cyd").setRoom();
      await nodes.sleep(5_000);
      equal((await status()).json.verdict, "degraded");
    },
  );
}

scenario("a group is also down if one voter is gone and the disk of another is full or stuck", async (nodes) => {
  const shop = await startShop(nodes);
  const status = statusCommand(nodes);
  nodes.kill("cyd");
  await fillDisks(nodes, shop, "bob");
  equal((await status()).json.verdict, "down");
  shop.diskOf("bob").setRoom();
  await shop.ada.orders.execute({ pay: "cash" });
  equal((await status()).json.verdict, "degraded");
  shop.diskOf("bob").stick();
  await keepCalling(nodes, 20_000, () => shop.ada.orders.execute({ pay: "cash" }));
  equal((await status()).json.verdict, "down");
  shop.diskOf("bob").unstick();
});

/** Each running member calls five times a second, with a timeout that an election exceeds. */
async function underLoad(nodes: Nodes, members: Map<string, Member>, trouble: () => Promise<void>): Promise<void> {
  let isOver = false;
  const done = trouble().finally(() => (isOver = true));
  const soon = { timeoutMs: 300 };
  const call = ({ orders, stock }: Member) => [orders.execute({ pay: "cash" }, soon), stock.set("tea", "1", soon)];
  while (!isOver) await keepCalling(nodes, 200, () => Promise.allSettled([...members.values()].flatMap(call)), 200);
  await done;
}

scenario("rolling deploys open no symptom", async (nodes) => {
  const { ada, bob, cyd, start } = await startShop(nodes);
  const members = new Map([ada, bob, cyd].map((member) => [member.name, member]));
  await underLoad(nodes, members, async () => {
    for (const name of [...NAMES, ...NAMES]) {
      await members.get(name)?.network.close();
      await nodes.sleep(6_000);
      const member = await start(name);
      members.set(name, member);
      await member.network.when.ready();
    }
  });
  deepEqual(loggedSymptoms(nodes), []);
});

const FAILURES: Record<string, (nodes: Nodes) => void> = {
  crashes: (nodes) => nodes.kill("ada"),
  "loses its power": (nodes) => nodes.kill("ada", { silent: true }),
  "is partitioned": (nodes) => nodes.cut(["ada"], ["bob", "cyd"]),
};

for (const [what, fail] of Object.entries(FAILURES)) {
  scenario(`a single failover opens no symptom: the leader ${what}`, async (nodes) => {
    const { ada, bob, cyd } = await startShop(nodes);
    const members = new Map([bob, cyd].map((member) => [member.name, member]));
    if (what === "is partitioned") members.set("ada", ada);
    await underLoad(nodes, members, async () => {
      fail(nodes);
      await nodes.sleep(45_000);
    });
    equal((await statusCommand(nodes, undefined, "10.0.0.2:7000")()).json.groups[0]?.instability?.failovers, 1);
    deepEqual(loggedSymptoms(nodes), []);
  });
}
