import { deepEqual, equal, ok } from "node:assert/strict";
import { type CollectionGroup, defineLocks, defineMap } from "../../../../src/collections/index.ts";
import type { RoleOptions } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";

scenario("locks survive a leader change while a stray group of the same name is connected", async (nodes) => {
  const Locks = defineLocks("locks");
  const disk = new SimDisk("stray", nodes.world.random.fork("disk"));
  const startStray = async (): Promise<CollectionGroup> =>
    (await nodes.start("stray", { disk, hasUnseenHistory: true })).collections.join("shop", { expect: 1 });
  await (await startStray()).collection(defineMap<string, number>("stock")).set("tea", 1);
  await nodes.network("stray").close();
  const names = ["ada", "bob", "cyd", "dan"];
  const groups: CollectionGroup[] = [];
  for (const name of names) {
    const options = name === "dan" ? ({ leadership: "observer" } as const) : { expect: 3 };
    groups.push((await nodes.start(name)).collections.join("shop", options));
  }
  const leases = await Promise.all(groups.map((group, at) => group.collection(Locks).acquire(`job ${at}`)));
  await startStray();
  await nodes.within(30_000, Promise.all(groups.map((group) => group.when.rival())));
  await groups.find((group) => group.isLeader)?.transferLeadership();
  await nodes.sleep(500);
  deepEqual(
    leases.map((lease) => lease.isHeld),
    [true, true, true, true],
  );
  const leader = groups.findIndex((group) => group.isLeader);
  nodes.kill(names[leader] as string);
  await nodes.sleep(4_000);
  deepEqual(
    leases.toSpliced(leader, 1).map((lease) => lease.isHeld),
    [true, true, true],
  );
  await nodes.closeAll();
  const errors = nodes.log.splice(0).filter(({ level }) => level === "error");
  ok(errors.every(({ message }) => message.startsWith("rival-incarnation")));
});

scenario(
  "members without a vote lose their locks if the group formed again while one old voter lives",
  async (nodes) => {
    const Locks = defineLocks("locks");
    // The invariants do not expect two incarnations.
    const join = async (name: string, options: RoleOptions = { expect: 3 }): Promise<CollectionGroup> =>
      (await nodes.start(name, { hasUnseenHistory: true })).collections.join("shop", options);
    const acquire = (group: CollectionGroup, key: string) => group.collection(Locks).acquire(key, { leaseMs: 60_000 });
    const [, , survivor] = [await join("ada"), await join("bob"), await join("cyd")];
    await survivor.when.online();
    const ofSpare = await acquire(await join("spare"), "first");
    const ofObserver = await acquire(await join("observer", { leadership: "observer" }), "second");
    await (await nodes.start("dan")).close();
    for (const name of ["ada", "bob"]) nodes.kill(name);
    nodes.cut(["cyd", "spare", "observer"], ["ada", "bob", "dan"]);
    const [fresh] = [await join("ada"), await join("bob"), await join("dan")];
    await Promise.all([acquire(fresh, "first"), acquire(fresh, "second")]);
    nodes.heal();
    await nodes.sleep(4_000);
    equal(ofSpare.isHeld, false);
    await nodes.sleep(7_000);
    equal(ofObserver.isHeld, false);
    await nodes.closeAll();
    const errors = nodes.log.splice(0).filter(({ level }) => level === "error");
    ok(errors.every(({ message }) => message.startsWith("rival-incarnation")));
  },
);
