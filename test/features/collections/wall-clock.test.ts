import { equal } from "node:assert/strict";
import { defineMap } from "../../../src/collections/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

const Sessions = defineMap<string, string>("sessions");

scenario("a jump of the leader's wall clock does not shorten a TTL", async (nodes) => {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
  const sessions = group.collection(Sessions);
  await sessions.set("first", "", { ttlMs: 10_000 });
  nodes.world.node("ada").jumpWallClock(3_600_000);
  await sessions.set("second", "");
  await nodes.sleep(9_000);
  equal(sessions.has("first"), true);
  await nodes.sleep(2_000);
  equal(sessions.has("first"), false);
});
