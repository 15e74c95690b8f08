// Lifetimes next to the real code of 0.13.0, and after its last member is upgraded. It needs the git history.
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { CollectionGroup } from "../../../src/collections/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { defineMap, releaseOf } from "../../compat/builds/builds.ts";
import { Nodes } from "../../support/groups/nodes.ts";
import { FIRST_SEED } from "../../support/seeds.ts";

const Logins = defineMap<string, number>("logins");
const release = await releaseOf("0.13.0");

const leftMs = (group: CollectionGroup, key: string): number => group.collection(Logins).entry(key)?.expiresInMs ?? 0;

for (const leader of ["old", "new"]) {
  test(`lifetimes agree with 0.13.0 under the ${leader} leader, and follow the leader's clock after the upgrade`, async () => {
    const nodes = new Nodes(FIRST_SEED, { eventsMax: 3_000_000, virtualMsMax: 3_600_000 });
    await nodes.world.run(async () => {
      const disk = new SimDisk("old", nodes.world.random.fork("disk"));
      const start = async (name: string, options = {}) =>
        (await nodes.start(name, options)).collections.join("shop", { expect: 3 });
      const [fresh, third] = [await start("new"), await start("third")];
      const old = await start("old", { disk, create: release.createNode });
      await old.when.online();
      await fresh.transferLeadership(nodes.network(leader).peerId);
      await nodes.sleep(12_000);
      for (const [at, group] of [old, fresh].entries()) {
        await group.collection(Logins).set(`short ${at}`, 1, { ttlMs: 2_000 });
        await group.transaction((on) => on(group.collection(Logins)).set(`long ${at}`, 1, { ttlMs: 900_000 }));
      }
      await nodes.sleep(1_000);
      for (const group of [old, fresh]) equal(group.collection(Logins).size, 4);
      await nodes.sleep(1_500);
      for (const group of [old, fresh]) deepEqual([...group.collection(Logins).keys()], ["long 0", "long 1"]);

      const endMs = nodes.nowMs() + leftMs(old, "long 0");
      await nodes.network("old").close();
      const upgraded = await start("old", { disk });
      await nodes.sleep(620_000);
      await fresh.transferLeadership(nodes.network("third").peerId);
      nodes.world.node("old").jumpWallClock(-20_000);
      for (const count of [1, 2, 3])
        equal((await upgraded.collection(Logins).increment("ada", 1, { ttlMs: 10_000 })).result, count);
      for (const group of [upgraded, third]) ok(Math.abs(nodes.nowMs() + leftMs(group, "long 0") - endMs) < 500);
      await nodes.closeAll();
    });
  });
}
