import { deepEqual } from "node:assert/strict";
import { defineQueue, releaseOf } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { expectProblem } from "../../support/groups/problem-kit.ts";
import { voter } from "./setup.ts";

const release = await releaseOf("0.11.0");
const Reports = defineQueue<null>("reports");

scenario("a member of 0.11.0 keeps its connection, and counts as running every schedule", async (nodes) => {
  const shop = await voter(nodes, "ada");
  const storage = release.memoryStorageFactory(nodes.world.env("old"));
  const old = await nodes.start("old", { create: release.createNode, storage });
  const reports = old.collections.join("shop", { leadership: "observer" }).collection(Reports);
  reports.schedule("nightly", 86_400_000, null);
  await nodes.within(
    20_000,
    nodes.until(() => shop.collection(Reports).schedules().length > 0),
  );
  for (let second = 0; second < 100; second++) {
    await nodes.sleep(1_000);
    deepEqual([nodes.network("ada").status().problems, shop.members.length], [[], 2]);
  }
  await old.close();
  await expectProblem(nodes, "ada", "schedule-abandoned", /`nightly`/);
});
