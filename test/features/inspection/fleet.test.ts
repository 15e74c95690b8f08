// The status of a network in which different applications run different groups.

import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { statusText } from "../../../src/cli/commands/status-text.ts";
import { VERSION } from "../../../src/env/index.ts";
import { hashBytes, Identity, idOfName, Secret, UniqueId } from "../../../src/identity/index.ts";
import { type ClusterStatus, clusterStatusOf, InspectionClient, Surveyor } from "../../../src/inspection/index.ts";
import { defineStream } from "../../../src/streams/index.ts";
import { Counter, type NodeOptions, Nodes, scenario } from "../../support/groups/nodes.ts";
import { FIRST_SEED } from "../../support/seeds.ts";

const SECRET = "a secret that is long enough";
const NETWORK = UniqueId.from("test");
const BOOK = { id: idOfName(NETWORK, "book"), name: "book" };
const MATCHERS = ["ada", "bob", "cyd"];
/** A silent connection times out within 10 s, and nodes check once per second. */
const NOTICED_MS = 11_500;

/** Starts `gateway`, which is in no group, and the members of `book`. */
async function startFleet(nodes: Nodes, members = MATCHERS, options: NodeOptions = {}) {
  const start = (name: string, more?: NodeOptions) => nodes.start(name, { secret: SECRET, nodeName: name, ...more });
  const join = async (name: string) =>
    (await start(name, options)).groups.join("book", { machine: Counter, expect: members.length });
  const observe = async (name: string, more?: NodeOptions) =>
    (await start(name, more)).groups.join("book", { machine: Counter, leadership: "observer" }).when.online();
  const gateway = await start("gateway");
  for (const name of members) await join(name);
  await nodes.sleep(15_000);
  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const inspector = new InspectionClient({ env, identity, transport, network: NETWORK, secrets: [new Secret(SECRET)] });
  nodes.onClose(() => inspector.close());
  const surveyor = new Surveyor({ env, inspector, addresses: ["10.0.0.1:7000"], graceMs: 1_500, timeoutMs: 5_000 });
  const status = async (only?: typeof BOOK) => clusterStatusOf(await surveyor.poll(), only);
  const lostCount = () => gateway.status().problems.filter(({ code }) => code === "group-lost").length;
  const assertNoneLostFor = async (ms: number) => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 500) {
      await nodes.sleep(500);
      equal(lostCount(), 0);
    }
  };
  return { gateway, start, join, observe, status, lostCount, assertNoneLostFor };
}

function outline({ verdict, problems }: ClusterStatus): readonly string[] {
  return [verdict, ...problems.map(({ code, level, groups }) => `${code} ${level} ${groups}`)];
}

for (const silent of [false, true]) {
  scenario(`a group is down from when all members ${silent ? "freeze" : "crash"} until they return`, async (nodes) => {
    const { gateway, start, join, status, lostCount } = await startFleet(nodes);
    await start("ticker");
    await nodes.sleep(5_000);
    for (const name of MATCHERS) nodes.kill(name, { silent });
    for (const ms of [NOTICED_MS, 60_000]) {
      await nodes.sleep(ms);
      deepEqual(outline(await status()), ["down", `group-lost down ${UniqueId.short(BOOK.id)}`]);
    }
    const text = statusText("test", await status(BOOK), 0);
    match(text, /^✗ group `book` has no reachable member: the last one, `(ada|bob|cyd)` at 10\./m);
    match(text, /^book +none +all unreachable$/m);
    deepEqual(outline(await status({ id: idOfName(NETWORK, "other"), name: "other" })), ["well"]);
    equal(gateway.status().ready, true);
    match(gateway.metrics(), /^mosaik_problems\{.*code="group-lost".*level="problem".* 1$/m);
    for (const name of MATCHERS) await join(name);
    await nodes.sleep(15_000);
    deepEqual([outline(await status()), lostCount()], [["well"], 0]);
  });
}

scenario("an observer names a lost group, but does not count as its member", async (nodes) => {
  const { observe, status } = await startFleet(nodes);
  await observe("ticker");
  for (const name of MATCHERS) nodes.kill(name, { silent: true });
  await nodes.sleep(NOTICED_MS);
  const found = await status();
  deepEqual(
    found.groups.map(({ name, isLost, isElecting, takesWrites }) => ({ name, isLost, isElecting, takesWrites })),
    [{ name: "book", isLost: true, isElecting: false, takesWrites: false }],
  );
  match(statusText("test", found, 0), /^✗ group `book` has no reachable member/m);
});

scenario("a group is down if only its observers are left in the network", async (nodes) => {
  const { gateway, observe, status } = await startFleet(nodes, ["ada"]);
  await observe("ticker");
  await gateway.groups.join("book", { machine: Counter, leadership: "observer" }).when.online();
  nodes.kill("ada", { silent: true });
  await nodes.sleep(NOTICED_MS);
  equal((await status()).verdict, "down");
  await nodes.sleep(60_000);
  deepEqual(outline(await status()), ["down", "waiting down book"]);
});

scenario("no group is lost in a deploy, a partial crash, a shutdown or an observer's crash", async (nodes) => {
  const { join, observe, assertNoneLostFor } = await startFleet(nodes);
  await observe("ticker");
  for (const name of MATCHERS) {
    await nodes.network(name).close();
    await join(name);
    await assertNoneLostFor(5_000);
  }
  await (await join("script")).when.online();
  nodes.kill("script");
  await assertNoneLostFor(3_000);
  await Promise.all(MATCHERS.map((name) => nodes.network(name).close()));
  await assertNoneLostFor(30_000);
  nodes.kill("ticker");
  await assertNoneLostFor(30_000);
});

scenario("no group is lost if a script is killed while it waits for a mistyped one", async (nodes) => {
  const { start, assertNoneLostFor } = await startFleet(nodes, []);
  const { groups } = await start("script");
  groups.join("bok", { machine: Counter, expect: 3 });
  groups.join("boook", { machine: Counter, leadership: "observer" });
  await nodes.sleep(2_000);
  nodes.kill("script");
  await assertNoneLostFor(15_000);
});

scenario("no group is lost if an observer crashes before it has advertised that it is passive", async (nodes) => {
  const { start, assertNoneLostFor } = await startFleet(nodes, ["ada"]);
  const { groups } = await start("script");
  // It joins and dies between two of its checks, so its entry looks like that of an older release.
  await nodes.sleep(5_100);
  groups.join("book", { machine: Counter, leadership: "observer" });
  await nodes.sleep(300);
  nodes.kill("script");
  await assertNoneLostFor(15_000);
});

scenario("a group is not lost if only the command cannot query its members", async (nodes) => {
  const { status } = await startFleet(nodes, ["ada"], { inspection: false });
  deepEqual(outline(await status()), ["well"]);
});

scenario("a node that is cut off does not make a group down, and catches up on departures", async (nodes) => {
  const { start, status, lostCount } = await startFleet(nodes, ["ada"]);
  await start("ticker");
  await nodes.sleep(5_000);
  nodes.cut(["gateway"], ["ada", "ticker"]);
  await nodes.sleep(NOTICED_MS);
  const found = await status();
  deepEqual(outline(found), ["well"]);
  deepEqual(found.notes, ["group `book` is running, but gateway cannot reach any of its members"]);
  await nodes.sleep(30_000);
  await nodes.network("ada").close();
  equal(lostCount(), 1);
  nodes.heal();
  await nodes.sleep(60_000);
  equal(lostCount(), 0);
});

test("a node remembers at most 64 lost groups, for an hour", async () => {
  const nodes = new Nodes(FIRST_SEED, { eventsMax: 3_000_000, virtualMsMax: 4_000_000 });
  await nodes.world.run(async () => {
    const { lostCount } = await startFleet(nodes, ["ada"]);
    for (let i = 0; i < 70; i++) nodes.network("ada").groups.join(`shard-${i}`, { machine: Counter, expect: 1 });
    // The groups form, and the node's next check advertises that.
    await nodes.sleep(3_000);
    nodes.kill("ada");
    await nodes.sleep(3_590_000);
    equal(lostCount(), 64);
    await nodes.sleep(20_000);
    equal(lostCount(), 0);
    await nodes.closeAll();
  });
});

scenario("the status shows roles, tags, releases and streams", async (nodes) => {
  const { gateway, start, observe, status } = await startFleet(nodes);
  await observe("ticker", { tags: ["eu", "prices"] });
  (await start("spare")).groups.join("book", { machine: Counter, expect: 3 });
  const Prices = defineStream<number>("prices");
  gateway.streams.produce(defineStream<number>("orders"));
  nodes.network("ticker").streams.consume(Prices);
  await nodes.network("ada").streams.produce(Prices).send(1);
  await nodes.sleep(5_000);
  const found = await status();
  deepEqual(found.nodes.at(-1)?.groups, [{ id: BOOK.id, role: "follows", isObserver: true }]);
  const text = statusText("test", found, 0);
  match(text, new RegExp(`^ticker .* ${VERSION} +observer: book +eu, prices$`, "m"));
  match(text, /^spare .* learner: book$/m);
  match(text, /^orders +gateway +none +0 +0\nprices +ada +ticker +1 +0$/m);
});

scenario("the status shows zones once a node has one", async (nodes) => {
  const { start, status } = await startFleet(nodes, []);
  match(statusText("test", await status(), 0), /^NODE +ADDRESS +UP/m);
  await start("ticker", { zone: "eu-west-1a" });
  await nodes.sleep(2_000);
  const text = statusText("test", await status(), 0);
  match(text, /^NODE {6}ZONE {9}ADDRESS .*\ngateway {16}10\.0\.0\.1.*\nticker {4}eu-west-1a {3}10\.0\.0\.2/m);
});

scenario("the status counts the values that only a consumer knows to be missed", async (nodes) => {
  const { gateway, start, status } = await startFleet(nodes, []);
  const consumer = (await start("ticker")).streams.consume(defineStream("prices", { schema: z.number() }));
  const producer = gateway.streams.produce(defineStream<unknown>("prices"));
  for (const price of ["1", "2", 3]) await producer.send(price);
  for await (const price of consumer) {
    equal(price, 3);
    const [prices] = (await status()).streams;
    deepEqual([prices?.sent, prices?.missed, prices?.links[0]?.missed], [3, 2, 2]);
    break;
  }
});
