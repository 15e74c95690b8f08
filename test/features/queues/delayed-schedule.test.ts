import { deepEqual, ok } from "node:assert/strict";
import { defineQueue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { observer, voter } from "./setup.ts";

const Ticks = defineQueue<null>("ticks");

scenario("a scheduled time runs once, even if a partitioned node sends it again later", async (nodes) => {
  const ticks = (await voter(nodes, "ada")).collection(Ticks);
  const seen: number[] = [];
  ticks.work(({ dueAtMs }) => void seen.push(dueAtMs));
  (await observer(nodes, "bob")).collection(Ticks).schedule("tick", 2_000, null);
  await nodes.sleep(2_500);
  ticks.schedule("tick", 2_000, null);
  nodes.cut(["bob"], ["ada"]);
  const before = seen.length;
  await nodes.sleep(5_000);
  ok(seen.length > before, "ada has taken over");
  nodes.heal();
  await nodes.sleep(5_000);
  deepEqual(seen, [...new Set(seen)]);
});
