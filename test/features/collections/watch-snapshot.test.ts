import { deepEqual, equal } from "node:assert/strict";
import { defineMap } from "../../../src/collections/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { snapshotsOf, three } from "./members.ts";

const Counts = defineMap<string, number>("counts");

scenario("a watcher gets the changes that its member received as a snapshot", async (nodes) => {
  const [ada, , cyd] = await three(nodes);
  const seen = new Map<string, number>();
  const changes = cyd.collection(Counts).watch();
  void (async () => {
    for await (const change of changes) if (change.type === "set") seen.set(change.key, change.value);
  })().catch(() => {});
  nodes.cut(["cyd"], ["ada", "bob"]);
  await nodes.sleep(12_000);
  await ada.collection(Counts).set("first", 1);
  for (let count = 1; count <= 80; count++) await ada.collection(Counts).set("last", count);
  nodes.heal();
  await cyd.sync({ timeoutMs: 60_000 });
  await nodes.sleep(1_000);
  equal(snapshotsOf(nodes, "cyd"), 1);
  deepEqual(Object.fromEntries(seen), { first: 1, last: 80 });
});
