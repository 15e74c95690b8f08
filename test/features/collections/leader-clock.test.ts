// A lifetime starts when the group accepts the write, and runs on the leader's wall clock.
import { deepEqual, equal, ok } from "node:assert/strict";
import { type CollectionGroup, defineCache, defineMap } from "../../../src/collections/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { openTestedClient } from "../client/built.ts";
import { token } from "../client/setup.ts";
import { join, leaderAndFollowers, snapshotsOf, three } from "./members.ts";

const Logins = defineMap<string, number>("logins");
const Pages = defineCache<string, string>("pages");
const TTL = { ttlMs: 10_000 };
const SEEDS = [1];

/** Asserts that each member gives the entry this much time, within the delays of the network. */
function expectLeft(groups: readonly CollectionGroup[], key: string, expectedMs: number): void {
  for (const group of groups) {
    const leftMs = group.collection(Logins).entry(key)?.expiresInMs ?? Number.NaN;
    ok(Math.abs(leftMs - expectedMs) < 500, `${key} has ${leftMs} ms left, not ${expectedMs}`);
  }
}

const jump = (nodes: Nodes, name: string, byMs: number): void => nodes.world.node(name).jumpWallClock(byMs);

for (const skewMs of [-20_000, 20_000]) {
  scenario(
    `a clock that is off by ${skewMs} ms changes nothing for its member or that member's clients`,
    async (nodes) => {
      const { leader, writer, other } = await leaderAndFollowers(nodes);
      jump(nodes, "writer", skewMs);
      const gateway = simulatedGateway({ group: writer, collections: [Logins], token });
      const env = nodes.world.env("client");
      const own = { clock: env.clock, random: env.random, after: env.after.bind(env), warn: () => {} };
      const client = openTestedClient(own, "http://127.0.0.1/", { token, fetch: gateway.fetch });
      const [logins, remote] = [writer.collection(Logins), client.collection(Logins)];
      for (let count = 1; count <= 5; count++) {
        const sums = [await logins.increment("member", 1, TTL), await remote.increment("client", 1, TTL)];
        deepEqual(
          sums.map(({ result }) => result),
          [count, count],
        );
      }
      await logins.set("set", 1, TTL);
      await logins.update("update", () => 1, TTL);
      await logins.set("absolute", 1, { expiresAt: nodes.world.env("leader").clock.wallMs() + TTL.ttlMs });
      await writer.transaction((on) => on(logins).set("transaction", logins.get("set") ?? 0, TTL));
      await writer.collection(Pages).set("home", "<p>", TTL);
      await other.sync();
      for (const key of logins.keys()) expectLeft([leader, writer, other], key, TTL.ttlMs);
      const seen = async () => [logins.size, await remote.get("client"), writer.collection(Pages).get("home")];
      await nodes.sleep(9_000);
      deepEqual(await seen(), [6, 5, "<p>"]);
      await nodes.sleep(1_100);
      deepEqual(await seen(), [0, undefined, undefined]);
      await client.close();
      await gateway.close();
    },
    SEEDS,
  );
}

scenario(
  "the time for which a write has waited does not count",
  async (nodes) => {
    const { writer } = await leaderAndFollowers(nodes);
    const logins = writer.collection(Logins);
    nodes.cut(["writer"], ["leader", "other"]);
    const options = { ...TTL, timeoutMs: 60_000 };
    const waiting = [logins.set("set", 1, options), logins.increment("increment", 1, options)];
    await nodes.sleep(12_000);
    nodes.heal();
    await Promise.all(waiting);
    for (const key of ["set", "increment"]) expectLeft([writer], key, TTL.ttlMs);
  },
  SEEDS,
);

scenario(
  "a member without a leader ends entries on time, whatever its own clock does",
  async (nodes) => {
    const { writer } = await leaderAndFollowers(nodes);
    const logins = writer.collection(Logins);
    await logins.set("ada", 1, TTL);
    nodes.cut(["writer"], ["leader", "other"]);
    jump(nodes, "writer", 3_600_000);
    await nodes.sleep(9_000);
    equal(logins.has("ada"), true);
    jump(nodes, "writer", -7_200_000);
    await nodes.sleep(1_100);
    deepEqual([logins.has("ada"), logins.size], [false, 0]);
  },
  SEEDS,
);

scenario(
  "members and observers that join an idle group know the leader's clock once they are online",
  async (nodes) => {
    const [ada] = await three(nodes);
    await ada.collection(Logins).set("ada", 1, { ttlMs: 60_000 });
    await nodes.sleep(25_000);
    for (const [name, options] of Object.entries({ dan: { expect: 3 }, eve: { leadership: "observer" as const } })) {
      const network = await nodes.start(name);
      jump(nodes, name, 40_000);
      const group = network.collections.join("shop", options);
      await group.when.online();
      expectLeft([group], "ada", ada.collection(Logins).entry("ada")?.expiresInMs ?? 0);
    }
  },
  SEEDS,
);

scenario(
  "all members follow a step of the leader's clock, and the clock of a new leader",
  async (nodes) => {
    const roles = await leaderAndFollowers(nodes);
    const observer = (await nodes.start("observer")).collections.join("shop", { leadership: "observer" });
    await observer.when.online();
    const all = [...Object.values(roles), observer];
    const write = async (key: string): Promise<void> => {
      const { position } = await roles.other.collection(Logins).set(key, 1, { ttlMs: 60_000 });
      await Promise.all(all.map((group) => group.when.reaches(position)));
      expectLeft(all, key, 60_000);
    };
    await write("first");
    jump(nodes, "leader", 20_000);
    await nodes.sleep(3_000);
    expectLeft(all, "first", 37_000);
    jump(nodes, "leader", -30_000);
    await write("second");
    await roles.leader.transferLeadership(nodes.network("writer").peerId);
    await write("third");
    expectLeft(all, "second", 50_000);
  },
  SEEDS,
);

scenario(
  "a member that loads a snapshot after an outage gives new entries the same deadlines as the others",
  async (nodes) => {
    const names = ["ada", "bob", "cyd"];
    const disks = names.map((name) => new SimDisk(name, nodes.world.random.fork(name)));
    const start = (at: number) => join(nodes, names[at] as string, disks[at]);
    await Promise.all([await start(0), await start(1), await start(2)].map((group) => group.sync()));
    for (const name of names) nodes.kill(name);
    await nodes.sleep(30_000);
    const [ada] = [await start(0), await start(1)];
    for (let at = 0; at < 80; at++) await ada.collection(Logins).set("filler", at);
    const cyd = await start(2);
    await cyd.when.online();
    await cyd.collection(Logins).set("ada", 1, TTL);
    await ada.sync();
    equal(snapshotsOf(nodes, "cyd"), 1);
    expectLeft([ada, cyd], "ada", TTL.ttlMs);
  },
  SEEDS,
);

scenario(
  "a strong read of an idle group sees what has expired while its host was suspended",
  async (nodes) => {
    const roles = await leaderAndFollowers(nodes);
    const logins = roles.writer.collection(Logins);
    await logins.set("ada", 1, { ttlMs: 600_000 });
    await nodes.sleep(45_000);
    for (const name of Object.keys(roles)) jump(nodes, name, 3_600_000);
    await roles.writer.sync();
    equal(logins.has("ada"), false);
  },
  SEEDS,
);
