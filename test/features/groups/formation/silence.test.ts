// A member in memory forms a group only once every bootstrap address and every member has answered, or has been silent for half a minute.
import { equal, match, ok, rejects, throws } from "node:assert/strict";
import { keyvStore } from "../../../../src/adapters/index.ts";
import { defineLocks, defineMap, type Network } from "../../../../src/index.ts";
import { SimDisk, type StorageFactory } from "../../../../src/storage/index.ts";
import { Counter, type Counters, expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { areJoining, join, OLD, oldGroup, startCutOff } from "../silence-kit.ts";

const NEW = ["d", "e", "f"];
const addressOf = (place: number): string => `10.0.0.${place}:7000`;
const problemsOf = (network: Network): string => JSON.stringify(network.status().problems);
/** Starts the host at the first address, and cuts its power. */
async function deadHost(nodes: Nodes): Promise<void> {
  await nodes.start("dead");
  nodes.kill("dead", { silent: true });
}

async function assertJoinOldGroup(nodes: Nodes, groups: readonly Counters[]): Promise<void> {
  ok(areJoining(groups));
  nodes.heal();
  for (const group of groups) equal((await group.query("value")).result, 7);
}

scenario(
  "new members whose routes come late join the group, and name the silent addresses meanwhile",
  async (nodes) => {
    await oldGroup(nodes);
    const networks = await startCutOff(nodes, NEW);
    const groups = networks.map((network) => join(network));
    await nodes.sleep(25_000);
    match(problemsOf(nodes.network("d")), /waits up to 30 s for an answer from 10.0.0.1:7000, 10.0.0.2:7000, 10.0.0.3/);
    await assertJoinOldGroup(nodes, groups);
  },
);

scenario("members that only a beacon reports are waited for", async (nodes) => {
  await nodes.start("beacon");
  await oldGroup(nodes);
  const networks = await startCutOff(nodes, NEW, { bootstrap: [addressOf(1)] });
  const groups = networks.map((network) => join(network));
  await nodes.sleep(1_000);
  nodes.cut(["beacon"], OLD);
  await nodes.sleep(28_000);
  match(problemsOf(nodes.network("d")), /for an answer from .*10.0.0.2:7000/);
  ok(areJoining(groups));
  nodes.heal();
  await Promise.all(groups.map((group) => group.when.online()));
  for (const group of groups) equal((await group.query("value")).result, 7);
});

scenario("a dead address delays the first start by 30 s, and default timeouts wait with it", async (nodes) => {
  await deadHost(nodes);
  const startMs = nodes.nowMs();
  const [a] = (await nodes.join(OLD)) as [Counters];
  const shops = OLD.map((name) => nodes.network(name).collections.join("shop", { expect: 3 }));
  const calls = shops.flatMap((shop, at) => {
    const stock = shop.collection(defineMap<string, number>("stock"));
    const lock = shop.collection(defineLocks("locks")).tryAcquire(`${at}`);
    return [stock.set(`${at}`, 1), stock.increment("all"), shop.sync(), lock];
  });
  const own = [a.execute({ add: 1 }), a.query("value"), a.query("value", { consistency: { atLeast: 1 } })];
  await rejects(a.execute({ add: 1 }, { timeoutMs: 10_000 }), { code: "group-offline" });
  ok(nodes.nowMs() - startMs < 11_500);
  await Promise.all([...calls, ...own]);
  const tookMs = nodes.nowMs() - startMs;
  ok(tookMs >= 30_000 && tookMs < 33_000, `${tookMs} ms`);
});

scenario(
  "the calls of an early member and of an observer wait while a late member waits for answers",
  async (nodes) => {
    await deadHost(nodes);
    const early = await nodes.join(["a", "b"], { expect: 3 });
    const observer = (await nodes.start("o")).groups.join("counter", { machine: Counter, leadership: "observer" });
    const calls = [...early, observer].map((group) => group.execute({ add: 1 }));
    await nodes.sleep(15_000);
    await nodes.join(["c"], { expect: 3 });
    await Promise.all(calls);
    ok(nodes.nowMs() >= 45_000);
  },
);

scenario("a member waits only once if the group that named it meanwhile was abandoned", async (nodes) => {
  const a = join(await nodes.start("a"));
  const late = join(await nodes.start("late", { bootstrap: [addressOf(1), addressOf(4)] }));
  const c = await nodes.start("c");
  await nodes.sleep(500);
  // `a` forms the group before it learns that `late` has begun to wait for a stranger, which it cannot ask.
  nodes.cut(["late"], ["a"]);
  await nodes.start("stranger", { bootstrap: [], require: { tags: ["other"] } });
  await nodes.sleep(2_000);
  join(c);
  await nodes.until(() => a.voters === 3);
  nodes.heal();
  await nodes.sleep(20_000);
  equal(late.voters, 0);
  await nodes.within(15_000, late.when.online());
});

scenario("addresses that keep appearing delay forming by at most 60 s", async (nodes) => {
  await deadHost(nodes);
  let port = 7000;
  const bootstrap = (): string[] => [addressOf(2), `10.0.0.1:${port}`];
  const network = await nodes.start("a", { bootstrap: [addressOf(3), bootstrap] });
  await nodes.start("beacon", { bootstrap: [] });
  const group = join(network, { expect: 1, formation: "allowed" });
  while (group.state !== "online") {
    nodes.wire.crash(`10.0.0.1:${++port}`, { silent: true });
    await nodes.sleep(1_000);
  }
  ok(nodes.nowMs() >= 60_000 && nodes.nowMs() < 64_000, `${nodes.nowMs()} ms`);
});

scenario("a refusal, another network, this node itself and a node outside the group delay nothing", async (nodes) => {
  await nodes.start("other", { network: "other" });
  await nodes.start("beacon", { bootstrap: [] });
  const bootstrap = [1, 2, 3, 4, 5, 99].map(addressOf);
  const groups = await nodes.join(OLD, { expect: 3 }, { bootstrap });
  await nodes.within(1_000, Promise.all(groups.map((group) => group.when.online())));
});

scenario("a call's default timeout runs if everything has answered", async (nodes) => {
  const [a] = (await nodes.join(["a"], { expect: 3 }, { bootstrap: [addressOf(99)] })) as [Counters];
  await nodes.within(11_500, rejects(a.execute({ add: 1 }), { code: "group-offline" }));
});

scenario("a failed bootstrap lookup delays formation, even if an earlier one succeeded", async (nodes) => {
  let isDown = false;
  const bootstrap = (): Promise<string[]> =>
    isDown ? Promise.reject(new Error("down")) : Promise.resolve([addressOf(1)]);
  const network = await nodes.start("a", { bootstrap });
  await nodes.sleep(2_000);
  isDown = true;
  const group = join(network, { expect: 1 });
  await nodes.sleep(20_000);
  ok(areJoining([group]));
  isDown = false;
  await nodes.within(3_000, group.when.online());
});

scenario("members that never form wait out any partition, and then vote and lead", async (nodes) => {
  await oldGroup(nodes);
  const networks = await startCutOff(nodes, NEW, { formation: 3 });
  const groups = networks.map((network) => join(network));
  await nodes.sleep(90_000);
  match(problemsOf(nodes.network("d")), /may not form it \(`formation`\)/);
  ok(areJoining(groups));
  nodes.heal();
  await Promise.all(networks.map((network) => network.when.ready()));
  for (const name of OLD) await nodes.network(name).close();
  equal((await groups[0]?.execute({ add: 1 }))?.result, 8);
});

scenario("`formation` is validated, and excludes `from`", async (nodes) => {
  const network = await nodes.start("a", { formation: "never" });
  for (const formation of [false, "sometimes", -1, 1.5])
    throws(() => join(network, { formation }), { code: "bad-option", message: /formation/ });
  throws(() => join(network, { expect: 1, from: [] }), /`formation: never` forbids/);
  await join(network, { expect: 1, formation: "allowed" }).when.online();
});

scenario("`from` waits for a silent address, and fails if the group is there", async (nodes) => {
  const [a] = (await nodes.online(OLD)) as [Counters];
  const from: Uint8Array[] = [];
  for await (const bytes of a.export()) from.push(bytes);
  await nodes.start("beacon", { bootstrap: [] });
  nodes.cut(["beacon"], OLD);
  const [network] = (await startCutOff(nodes, ["d"])) as [Network];
  const group = join(network, { expect: 1, from });
  await nodes.sleep(25_000);
  ok(areJoining([group]));
  expectErrors(nodes, "the group's member stopped");
  nodes.heal();
  await rejects(group.when.online(), { code: "snapshot-refused" });
});

scenario("a waiting call does not open a group before all its initial members have joined it", async (nodes) => {
  nodes.slownessUs = 20_000;
  const groups = await nodes.join(OLD);
  const calls = groups.map((group) => group.execute({ add: 1 }));
  await nodes.until(() => groups.some(({ voters }) => voters === 3));
  const late = nodes.world.node(OLD[groups.findIndex(({ voters }) => voters === 0)] as string);
  late.pause();
  await nodes.sleep(4_000);
  late.resume();
  await Promise.all(calls);
});

scenario("a member that is still reading its log does not count as having answered", async (nodes) => {
  const disk = new SimDisk("a", nodes.world.random.fork("disk"));
  const [a] = (await nodes.join(["a"], { expect: 1 }, { disk })) as [Counters];
  await a.execute({ add: 7 });
  await nodes.network("a").close();
  const stores = disk.storage(nodes.world.env("a"));
  const open: StorageFactory["open"] = async (group) => {
    const store = await stores.open(group);
    const read = store.getRange.bind(store);
    return Object.assign(store, {
      getRange: (...range: Parameters<typeof read>) => nodes.sleep(8_000).then(() => read(...range)),
    });
  };
  await nodes.join(["a"], { expect: 1, formation: "never" }, { disk, storage: { isDurable: true, open } });
  const groups = await nodes.join(NEW);
  for (const group of groups) equal((await group.query("value")).result, 7);
});

for (const silent of [false, true]) {
  scenario(
    `new members wait until a beacon that was ${silent ? "silent" : "down"} knows the old ones again`,
    async (nodes) => {
      const options = { bootstrap: [addressOf(1)] };
      await nodes.start("beacon");
      const [a] = (await nodes.join(OLD, { expect: 3 }, options)) as [Counters];
      await a.execute({ add: 7 });
      nodes.kill("beacon", { silent });
      const groups = await nodes.join(NEW, { expect: 3 }, options);
      await nodes.sleep(15_000);
      nodes.cut(["beacon"], OLD);
      await nodes.start("beacon", { bootstrap: [] });
      await nodes.sleep(2_500);
      ok(areJoining(groups));
      nodes.heal();
      for (const group of groups) equal((await group.query("value")).result, 7);
    },
  );
}

scenario("the default timeouts of a Keyv store wait for a dead address too", async (nodes) => {
  await deadHost(nodes);
  await nodes.start("beacon");
  const store = keyvStore((await nodes.start("a")).collections.join("shop", { expect: 1 }));
  await Promise.all([store.set("a", "1"), store.delete("b")]);
  ok(nodes.nowMs() >= 30_000);
});

scenario("the restart of one bootstrap node among several delays no new group", async (nodes) => {
  const options = { bootstrap: [1, 2, 3, 4].map(addressOf) };
  for (const name of ["beacon", ...OLD]) await nodes.start(name, options);
  await nodes.sleep(1_000);
  nodes.kill("beacon");
  await nodes.sleep(20_000);
  await nodes.start("beacon", options);
  await nodes.sleep(500);
  await nodes.within(1_000, Promise.all(OLD.map((name) => join(nodes.network(name)).when.online())));
});
