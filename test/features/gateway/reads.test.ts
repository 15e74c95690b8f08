import { deepEqual, ok } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { Orders, serveThree } from "./kit.ts";

scenario("a strong read at a lagging gateway waits for the latest write, and a weak read does not", async (nodes) => {
  const all = await serveThree(nodes);
  const at = all.findIndex(({ group }) => !group.isLeader);
  const [lagging, leader] = [all[at], all.find(({ group }) => group.isLeader)];
  ok(lagging !== undefined && leader !== undefined);
  await leader.group.collection(Orders).set("a", "old");
  await lagging.group.sync();
  const names = ["ada", "bob", "cyd"];
  nodes.cut(names.splice(at, 1), names);
  await leader.group.collection(Orders).set("a", "new");
  const calls = [["orders", "get", "a"]];
  const strong = lagging.results({ calls });
  deepEqual(await lagging.results({ consistency: "weak", calls }), ["old"]);
  await nodes.sleep(100);
  nodes.heal();
  deepEqual(await strong, ["new"]);
});
