import { deepEqual, equal } from "node:assert/strict";
import { defineMap } from "../../../src/collections/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { setOnGroupClock } from "./members.ts";

const Sessions = defineMap<string, string>("sessions");

scenario(
  "a jump of the leader's wall clock shortens neither a lease nor the TTL of an older release",
  async (nodes) => {
    const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
    const sessions = group.collection(Sessions);
    await setOnGroupClock(group, Sessions.name, "old", 10_000);
    await sessions.set("leased", "", { leaseMs: 5_000 });
    nodes.world.node("ada").jumpWallClock(3_600_000);
    await sessions.set("later", "");
    await nodes.sleep(9_000);
    deepEqual([...sessions.keys()], ["old", "leased", "later"]);
    await nodes.sleep(2_000);
    equal(sessions.has("old"), false);
  },
);

scenario("an outage counts toward `ttlMs`, but not toward the TTL of an older release", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
  const start = async () => (await nodes.start("ada", { disk })).collections.join("shop", { expect: 1 });
  const before = await start();
  await before.collection(Sessions).setMany([["code", ""]], { ttlMs: 5_000 });
  await before.collection(Sessions).set("long", "", { ttlMs: 60_000 });
  await setOnGroupClock(before, Sessions.name, "old", 5_000);
  await nodes.network("ada").close();
  await nodes.sleep(8_000);
  const after = await start();
  await after.when.online();
  deepEqual([[...after.collection(Sessions).keys()], after.collection(Sessions).size], [["long", "old"], 2]);
});
