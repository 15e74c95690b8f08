import { deepEqual, ok } from "node:assert/strict";
import { type CollectionGroup, defineLocks, defineMap } from "../../src/collections/index.ts";
import { SimDisk } from "../../src/storage/index.ts";
import { scenario } from "./nodes.ts";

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
