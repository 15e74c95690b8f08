// Groups that a node has on disk but has not joined are reported, and delay the forming of an empty twin.
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { LIMITS } from "../../../../src/env/index.ts";
import type { Network } from "../../../../src/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { type Counters, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { Hosts, idOf, open } from "./unjoined-kit.ts";

const OLD = ["ada", "bob", "cyd"];
const NEW = ["dan", "eve", "fay"];
const ALONE = { expect: 1 };

const reported = (network: Network): string[] =>
  network.status().problems.flatMap(({ code, message }) => (code === "unjoined-stores" ? [message] : []));
const warnings = (nodes: Nodes): number =>
  nodes.log.filter(({ fields, level }) => level === "warn" && fields.problem === "unjoined-stores").length;

scenario("closed groups are one problem as soon as `close` resolves, with ids but no names", async (nodes) => {
  const [ada] = (await new Hosts(nodes).start(["ada"])) as [Network];
  const secret = "the secret of a hidden group";
  const rooms = Array.from({ length: 10 }, (_, at) => open(ada, `room-${at}`, { ...ALONE, secret }));
  await Promise.all(rooms.map((room) => room.execute({ add: 1 })));
  await rooms[0]?.close();
  match(
    reported(ada).join(),
    new RegExp(`has 1 group on disk .*\\(${idOf("room-0").slice(0, 10)}\\).*neither repaired nor backed up`),
  );
  await Promise.all(rooms.map((room) => room.close()));
  equal(reported(ada).length, 1);
  await expectProblem(nodes, "ada", "unjoined-stores", /has 10 groups on disk .*\((\w{10}, ){7}\w{10} and 2 more\)/);
  doesNotMatch(JSON.stringify(ada.status().problems), /room/);
  equal(ada.status().ready, true);

  for (const { name } of rooms) open(ada, name, { ...ALONE, secret });
  await expectResolved(nodes, "ada", "unjoined-stores", 1_000);
  await nodes.sleep(120_000);
  equal(warnings(nodes), 0);
});

scenario("the problem is logged once if it lasts, however often groups close", async (nodes) => {
  const [ada] = (await new Hosts(nodes).withClosedRoom(["ada"])) as [Network];
  await nodes.sleep(55_000);
  equal(warnings(nodes), 0);
  for (const name of ["hall", "attic", "cellar"]) {
    const room = open(ada, name, ALONE);
    await room.execute({ add: 1 });
    await room.close();
    await nodes.sleep(70_000);
  }
  equal(warnings(nodes), 1);
});

scenario("a store that is found at startup counts after a minute, unless no group has used it", async (nodes) => {
  const hosts = new Hosts(nodes);
  const [before] = (await hosts.withClosedRoom(["ada"])) as [Network];
  open(before, "never formed");
  await open(before, "lobby", ALONE).execute({ add: 1 });
  await before.close();

  const [ada] = (await hosts.start(["ada"])) as [Network];
  await nodes.sleep(30_000);
  open(ada, "lobby", ALONE);
  await nodes.sleep(29_000);
  deepEqual(reported(ada), []);
  await nodes.sleep(2_000);
  match(reported(ada).join(), new RegExp(`has 1 group .*${idOf("room").slice(0, 10)}`));
});

scenario("a group that was left, is in memory, never formed, or closes with its node is no problem", async (nodes) => {
  const networks = await new Hosts(nodes).start(OLD);
  const [ada] = networks as [Network];
  const [left] = networks.map((network) => open(network, "left")) as [Counters];
  const memory = open(ada, "memory", { ...ALONE, storage: "memory" });
  const [unformed, last] = [open(ada, "unformed"), open(ada, "last", ALONE)];
  await Promise.all([left, memory, last].map((group) => group.execute({ add: 1 })));
  await Promise.all([left.leave(), memory.close(), unformed.close()]);
  deepEqual(reported(ada), []);
  await Promise.all([ada.close(), last.close()]);
  deepEqual(reported(ada), []);
});

for (const isRestarted of [false, true]) {
  const how = isRestarted ? "found at startup" : "closed";
  scenario(`new nodes wait for a group that the old ones have ${how}, and form no empty twin`, async (nodes) => {
    const hosts = new Hosts(nodes);
    let old = await hosts.withClosedRoom(OLD);
    if (isRestarted) await Promise.all(old.map((network) => network.close()));
    const added = await hosts.start(NEW);
    if (isRestarted) old = await hosts.start(OLD);
    await nodes.sleep(3_000);
    const [room] = added.map((network) => open(network)) as [Counters];
    const write = room.execute({ add: 1 });
    await nodes.sleep(25_000);
    await expectProblem(nodes, "dan", "waiting", /`ada` at \S+ \(which has the group on disk, but has not joined it\)/);
    for (const network of old) open(network);
    equal((await write).result, 8);
  });
}

scenario("a group that opens on all nodes while it is still closing keeps its state", async (nodes) => {
  const hosts = new Hosts(nodes);
  const [old, added] = [await hosts.start(OLD), await hosts.start(NEW)];
  const rooms = old.map((network) => open(network));
  await rooms[0]?.execute({ add: 7 });
  for (const room of rooms) void room.close();
  await nodes.until(() => old.every((network) => network.status().groups.length === 0));
  const [room] = added.map((network) => open(network)) as [Counters];
  await nodes.sleep(5_000);
  for (const network of old) open(network);
  equal(await counted(room, "strong"), 7);
});

scenario("the wait for a node that never joins ends, and other groups do not wait", async (nodes) => {
  const hosts = new Hosts(nodes);
  await hosts.withClosedRoom(["ada"]);
  const added = await hosts.start(NEW);
  await nodes.sleep(3_000);
  const [room] = added.map((network) => open(network)) as [Counters];
  const startMs = nodes.nowMs();
  await nodes.within(3_000, Promise.all(added.map((network) => open(network, "hall").when.online())));
  await room.when.online();
  const waitedMs = nodes.nowMs() - startMs;
  ok(waitedMs >= LIMITS.formingSilenceMs && waitedMs < LIMITS.formingSilenceMs + 5_000, `waited ${waitedMs} ms`);
});

scenario("a node with more stores than it may advertise protects those that closed last", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("ada"));
  const storage = disk.storage(nodes.world.env("ada"));
  for (let at = 0; at < LIMITS.entryUnjoinedStoresMax + 100; at++) {
    const store = await storage.open(idOf(`game-${at}`));
    await store.write({ incarnation: idOf("incarnation") as never });
    await store.close();
  }
  const hosts = new Hosts(nodes);
  const [ada] = (await hosts.withClosedRoom(["ada"], { disk })) as [Network];
  const [bob] = (await hosts.start(["bob"])) as [Network];
  await nodes.sleep(60_000);
  match(reported(ada).join(), /has 1125 groups/);
  const room = open(bob, "room", ALONE);
  await nodes.sleep(10_000);
  open(ada, "room", ALONE);
  equal(await counted(room, "strong"), 7);
});
