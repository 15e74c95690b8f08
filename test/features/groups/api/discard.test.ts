import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import type { Network } from "../../../../src/index.ts";
import { SimDisk, type StoredGroups } from "../../../../src/storage/index.ts";
import { type Counters, counted, scenario } from "../../../support/groups/nodes.ts";
import { Hosts, idOf, open } from "./unjoined-kit.ts";

const THREE = ["ada", "bob", "cyd"];
const ALONE = { expect: 1 };

/** The top-level folders in which a node has files of the group. */
function placesOf(hosts: Hosts, node: string, group: string): string[] {
  const paths = hosts.diskOf(node).files.paths();
  return [...new Set(paths.filter((path) => path.includes(idOf(group))).map((path) => path.split("/")[2] as string))];
}

scenario("a group that all members discard starts empty, without a wait, and its files are kept", async (nodes) => {
  const hosts = new Hosts(nodes);
  const networks = await hosts.withClosedRoom(THREE);
  for (const network of networks) {
    deepEqual([await network.groups.discard("room"), await network.groups.discard("room")], [true, false]);
    deepEqual(network.status().problems, []);
  }
  deepEqual(placesOf(hosts, "ada", "room"), ["aside"]);
  const [room] = networks.map((network) => open(network)) as [Counters];
  equal((await nodes.within(5_000, room.execute({ add: 1 }))).result, 1);
});

scenario("a member that discards its copy gets the group again from the others", async (nodes) => {
  const networks = await new Hosts(nodes).withClosedRoom(THREE);
  await networks[0]?.groups.discard("room", { erase: true });
  const [room] = networks.map((network) => open(network)) as [Counters];
  equal(await counted(room, "strong"), 7);
});

scenario("`erase` deletes every copy of the group, and nothing else", async (nodes) => {
  const hosts = new Hosts(nodes);
  const [ada] = (await hosts.withClosedRoom(["ada"])) as [Network];
  await ada.groups.discard("room");
  for (const group of [open(ada, "room", ALONE), open(ada, "hall", ALONE)]) {
    await group.execute({ add: 1 });
    await group.close();
  }
  await ada.groups.discard("hall");
  equal(await ada.groups.discard("room", { erase: true }), true);
  equal(await ada.groups.discard("room", { erase: true }), false);
  hosts.diskOf("ada").files.crash({});
  deepEqual([placesOf(hosts, "ada", "room"), placesOf(hosts, "ada", "hall")], [[], ["aside"]]);
  nodes.kill("ada");
});

scenario("an open group and wrong arguments are rejected, and nothing changes", async (nodes) => {
  const [ada] = (await new Hosts(nodes).withClosedRoom(["ada"])) as [Network];
  const [first, second] = [open(ada, "room", ALONE), open(ada, "room", ALONE)];
  await first.close();
  await rejects(ada.groups.discard("room"), { code: "group-open", outcome: "not-applied" });
  await second.close();
  for (const options of [{ erase: "no" }, { delete: true }, { timeoutMs: -1 }, true, null])
    await rejects(ada.groups.discard("room", options as never), { code: "bad-option" });
  for (const name of ["", undefined, second]) await rejects(ada.groups.discard(name as never), { code: "bad-option" });
  await rejects(ada.groups.discard("room", { signal: AbortSignal.abort() }), { name: "AbortError" });
  equal(await counted(open(ada, "room", ALONE), "strong"), 7);
  await ada.close();
  await rejects(ada.groups.discard("room"), { code: "closed" });
});

for (const kind of ["files", "stores"]) {
  scenario(`close, discard and join take effect in call order on a disk with ${kind}`, async (nodes) => {
    const hosts = new Hosts(nodes);
    const disk = kind === "stores" ? new SimDisk("ada", nodes.world.random.fork("ada")) : hosts.diskOf("ada");
    const storage = disk.storage(nodes.world.env("ada"));
    const stored = storage.stored as StoredGroups;
    const discard: StoredGroups["discard"] = (...args) => nodes.sleep(100).then(() => stored.discard(...args));
    const [ada] = (await hosts.start(["ada"], { storage: { ...storage, stored: { ...stored, discard } } })) as [
      Network,
    ];
    const before = open(ada, "room", ALONE);
    await before.execute({ add: 7 });
    void before.close();
    const discarded = ada.groups.discard("room", { erase: true });
    equal((await open(ada, "room", ALONE).execute({ add: 1 })).result, 1);
    equal(await discarded, true);
    deepEqual(ada.status().problems, []);
  });
}

scenario("a stuck disk ends the wait, and the node closes only after the discard", async (nodes) => {
  const hosts = new Hosts(nodes);
  const [ada] = (await hosts.withClosedRoom(["ada"])) as [Network];
  hosts.diskOf("ada").stick();
  await rejects(ada.groups.discard("room", { erase: true }), { code: "timeout", outcome: "unknown" });
  hosts.diskOf("ada").unstick();
  await ada.close();
  deepEqual(placesOf(hosts, "ada", "room"), []);
});

scenario(
  "a crash at any step of an erasure leaves the whole group or none, and a repeat finishes it",
  async (nodes) => {
    const states = new Set<number>();
    for (let steps = 1, isDone = false; !isDone; steps++) {
      const [name, hosts] = [`node-${steps}`, new Hosts(nodes)];
      const options = { network: name, bootstrap: [], hasUnseenHistory: true };
      const [before] = (await hosts.withClosedRoom([name], options)) as [Network];
      const crashed = hosts
        .diskOf(name)
        .crashAfter(steps)
        .then(() => false);
      isDone = await Promise.race([crashed, before.groups.discard("room", { erase: true })]);
      nodes.kill(name);
      if (isDone) break;

      const [after] = (await hosts.start([name], options)) as [Network];
      const room = open(after, "room", ALONE);
      states.add(await counted(room, "strong"));
      await room.close();
      await after.groups.discard("room", { erase: true });
      deepEqual(hosts.diskOf(name).files.paths(), ["/data", "/data/aside", "/data/groups"]);
      await after.close();
    }
    ok(states.size === 2 && states.has(0) && states.has(7), [...states].join());
  },
);
