import { equal } from "node:assert/strict";
import { defineMap, defineQueue, Rejection } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { outcomeOf, times, voter } from "./setup.ts";

const GROUP_BYTES = 256 * 1_024;

scenario("failed jobs that keep their progress leave room for a map", async (nodes) => {
  const group = await voter(nodes, "ada", { maxBytes: GROUP_BYTES });
  const jobs = group.collection(defineQueue<string, void, string>("jobs"));
  await jobs.addMany(times(60, () => ({ value: "v" })));
  const fail = (): never => {
    throw new Rejection("down");
  };
  jobs.work(({ save }) => save("x".repeat(6_000)).then(fail, fail), { concurrency: 8 });
  await nodes.sleep(2_500);
  const write = group.collection(defineMap<string, string>("sessions")).set("ada", "x".repeat(GROUP_BYTES / 20));
  equal(await outcomeOf(write.then(() => "stored")), "stored");
});
