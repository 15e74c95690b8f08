import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { type CollectionGroup, defineList, defineLocks, defineMap } from "../../../src/collections/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { join, three } from "./members.ts";

const Locks = defineLocks("locks");
const Messages = defineList<string>("messages");
const Stock = defineMap<string, number>("stock");

/** Each node has a network to itself, so its group is a new history. */
async function alone(nodes: Nodes, name: string, from?: Uint8Array[]): Promise<CollectionGroup> {
  await nodes.sleep(1_000);
  const network = await nodes.start(name, { network: name, bootstrap: [] });
  const group = network.collections.join("shop", { expect: 1, from });
  await nodes.within(20_000, group.when.online());
  return group;
}

async function backUp(group: CollectionGroup): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of group.export()) chunks.push(chunk);
  return chunks;
}

const tokenOf = (group: CollectionGroup): Promise<number> => group.collection(Locks).run("k", ({ token }) => token);

/** What a reader gets up to the message `last`. */
async function readUpToLast(group: CollectionGroup, since: number): Promise<string[]> {
  const seen: string[] = [];
  for await (const change of group.collection(Messages).watch({ since })) {
    seen.push(change.type === "reset" ? "reset" : change.value);
    if (seen.at(-1) === "last") break;
  }
  return seen;
}

scenario("tokens and terms grow across restores of one backup and an empty restart", async (nodes) => {
  let group = await alone(nodes, "ada");
  ok((await group.collection(Stock).set("tea", 1)).position < 10);
  const backup = await backUp(group);
  for (const [name, from] of [["bob", backup], ["cyd", backup], ["dan"]] as const) {
    await tokenOf(group);
    const [token, term] = [await tokenOf(group), group.term];
    group = await alone(nodes, name, from);
    ok((await tokenOf(group)) > token, `the token of ${name}`);
    ok(group.term > term, `the term of ${name}`);
  }
});

scenario("tokens grow across a recovery on a member that missed the last ones", async (nodes) => {
  const [ada, bob] = await three(nodes);
  await tokenOf(ada);
  nodes.cut(["ada"], ["bob", "cyd"]);
  await nodes.sleep(5_000);
  let token = 0;
  for (let count = 0; count < 10; count++) token = await tokenOf(bob);
  const { term } = bob;
  for (const name of ["bob", "cyd"]) nodes.kill(name);
  await nodes.within(30_000, ada.recover({ acceptDataLoss: true, force: true }));
  ok((await tokenOf(ada)) > token);
  ok(ada.term > term);
});

scenario("positions of a lost history reset a reader, and fail `ifPosition` after a restore", async (nodes) => {
  const ada = await alone(nodes, "ada");
  await ada.collection(Messages).push("old");
  const backup = await backUp(ada);
  const { position } = await ada.collection(Stock).set("tea", 1);
  let since = 0;
  for (let count = 0; count < 20; count++) since = (await ada.collection(Messages).push("lost")).position;

  const restored = await alone(nodes, "bob", backup);
  await restored.collection(Stock).set("tea", 2);
  equal((await restored.collection(Stock).set("tea", 3, { ifPosition: position })).result, false);
  for (const group of [restored, await alone(nodes, "cyd")]) {
    const first = await group.collection(Messages).push("new");
    await group.collection(Messages).push("last");
    deepEqual(await nodes.within(5_000, readUpToLast(group, since)), ["reset", "new", "last"]);
    deepEqual(await readUpToLast(group, first.position), ["last"]);
  }
});

scenario("a reader that is ahead of its replica waits, and gets nothing twice", async (nodes) => {
  const groups = await three(nodes);
  const names = ["ada", "bob", "cyd"];
  const away = groups.findIndex((group) => !group.isLeader);
  const messages = (groups.find((group) => group.isLeader) as CollectionGroup).collection(Messages);
  nodes.cut([names[away] as string], names.toSpliced(away, 1));
  const { position } = await messages.push("handled");
  const reading = readUpToLast(groups[away] as CollectionGroup, position);
  await messages.push("last");
  await nodes.sleep(6_000);
  nodes.heal();
  deepEqual(await nodes.within(30_000, reading), ["last"]);
});

scenario(
  "a lock that was granted before a recovery, but not yet handed out, gets a token of the new history",
  async (nodes) => {
    const [ada] = await three(nodes);
    const dan = (await nodes.start("dan")).collections.join("shop", { leadership: "observer" });
    await dan.collection(Locks).run("other", () => {});
    const before = await tokenOf(ada);
    await nodes.sleep(200);
    nodes.deafen(["dan"], ["ada", "bob", "cyd"]);
    const waiting = dan.collection(Locks).acquire("k", { leaseMs: 120_000 });
    await nodes.sleep(300);
    for (const name of ["bob", "cyd"]) nodes.kill(name);
    await nodes.sleep(15_000);
    await ada.recover({ acceptDataLoss: true });
    nodes.heal();
    const { token } = await nodes.within(60_000, waiting);
    ok(token > before, `${token} after ${before}`);
    nodes.log.length = 0;
  },
);

/** An observer of an in-memory group with one voter. */
async function observed(nodes: Nodes): Promise<[CollectionGroup, CollectionGroup]> {
  const ada = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
  const dan = (await nodes.start("dan")).collections.join("shop", { leadership: "observer", timeoutMs: 120_000 });
  await Promise.all([ada.when.online(), dan.when.online()]);
  await nodes.sleep(1_000);
  return [ada, dan];
}

/** Starts the voter again with nothing, and lets it write before the observer notices. */
async function restart(nodes: Nodes, write: (ada: CollectionGroup) => Promise<unknown>): Promise<void> {
  nodes.invariants.onExtinct();
  nodes.cut(["ada"], ["dan"]);
  const ada = (await nodes.start("ada", { bootstrap: [] })).collections.join("shop", { expect: 1 });
  await ada.when.online();
  await nodes.sleep(1_000);
  await write(ada);
  nodes.heal();
}

scenario(
  "a reader that outlives an in-memory group gets a reset, and then every item of the new one",
  async (nodes) => {
    const [ada, dan] = await observed(nodes);
    const Emptied = defineList<string>("emptied");
    for (const text of ["same", "old"]) await ada.collection(Messages).push(text);
    const { position } = await ada.collection(Emptied).push("old");
    await dan.sync();
    const emptied = dan.collection(Emptied).watch()[Symbol.asyncIterator]();
    const reading = readUpToLast(dan, position);
    nodes.kill("ada");
    const waiting = readUpToLast(dan, position + 1);
    await restart(nodes, async (next) => {
      for (const text of ["same", "a", "b", "c", "last"]) await next.collection(Messages).push(text);
    });
    for (const reader of [reading, waiting])
      deepEqual(await nodes.within(60_000, reader), ["reset", "same", "a", "b", "c", "last"]);
    deepEqual((await emptied.next()).value, { type: "reset", position: 0 });
  },
);

scenario("a pending write does not match its positions against those of the next in-memory group", async (nodes) => {
  const [ada, dan] = await observed(nodes);
  const keys = ["set", "update", "conditional update", "transaction"];
  const fill = (group: CollectionGroup, count: number) =>
    group.collection(Stock).setMany(keys.map((key) => [key, count]));
  const { position } = await fill(ada, 1);
  await dan.sync();
  nodes.kill("ada");
  await nodes.sleep(10_000);
  const stock = dan.collection(Stock);
  const writes = Promise.all([
    stock.set("set", 2, { ifPosition: position }).then(({ result }) => equal(result, false)),
    stock.update("update", (count = 0) => count + 1, { signal: new AbortController().signal }),
    rejects(
      stock.update("conditional update", () => 2, { ifPosition: position }),
      { code: "condition-failed" },
    ),
    dan.transaction((on) => on(stock).set("transaction", (stock.get("transaction") ?? 0) + 1)),
  ]);
  await restart(nodes, async (next) => equal((await fill(next, 100)).position, position));
  await nodes.within(100_000, writes);
  deepEqual([...stock.values()], [100, 101, 100, 101]);
});

scenario("an update that was sent just before an in-memory group died runs again in the next one", async (nodes) => {
  const [ada, dan] = await observed(nodes);
  const stock = dan.collection(Stock);
  const { position } = await ada.collection(Stock).set("tea", 1);
  await dan.sync();
  nodes.kill("ada");
  const update = stock.update("tea", (count = 0) => count + 1).catch(({ code }) => code);
  await nodes.sleep(10_000);
  await restart(nodes, async (next) => equal((await next.collection(Stock).set("tea", 100)).position, position));
  const outcome = await nodes.within(130_000, update);
  await dan.sync();
  equal(stock.get("tea"), outcome === "outcome-unknown" ? 100 : 101);
});

scenario(
  "reads work as soon as sync resolves after a restart",
  async (nodes) => {
    const names = ["ada", "bob", "cyd"];
    const disks = new Map(names.map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]));
    const start = async (name: string, count: number): Promise<CollectionGroup> => {
      const group = await join(nodes, name, disks.get(name));
      await group.sync({ timeoutMs: 60_000 });
      equal(group.collection(Stock).get("tea") ?? 0, count);
      return group;
    };
    for (let count = 0; count < 3; count++) {
      const groups = await Promise.all(names.map((name) => start(name, count)));
      const away = names[groups.findIndex((group) => !group.isLeader)] as string;
      const stock = (groups.find((group) => group.isLeader) as CollectionGroup).collection(Stock);
      nodes.kill(away);
      await stock.increment("tea");
      await start(away, count + 1);
      for (const name of names) nodes.kill(name);
    }
  },
  [9, 10],
);
