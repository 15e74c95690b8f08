// A remote write that has its turn in the group's line waits for no call behind it.
import { deepEqual, equal } from "node:assert/strict";
import { internalsOf } from "../../../src/collections/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { SESSION, type Served, Stock, serveThree } from "./kit.ts";
import { contend } from "./turns-kit.ts";

scenario("sessions take turns with the updates of their gateways' members", async (nodes) => {
  const all = await serveThree(nodes);
  await contend(
    nodes,
    all.map(({ group }) => group),
    all,
  );
});

scenario("the copy of a request keeps its place at a guarded counter", async (nodes) => {
  const all = await serveThree(nodes);
  const names = ["ada", "bob", "cyd"];
  const at = all.findIndex(({ group }) => group.isLeader);
  const [gateway, slow] = [all[at], all[(at + 1) % 3]] as [Served, Served];
  await slow.group.collection(Stock).set("tea", 10);
  // This member misses a write, so its update takes a place, and it never learns of its turn.
  nodes.deafen([names[(at + 1) % 3] as string], names);
  await gateway.group.collection(Stock).set("tea", 9);
  const stuck = slow.group.collection(Stock).update("tea", (count = 0) => count - 1, { timeoutMs: 30_000 });
  await nodes.sleep(50);
  equal(internalsOf(gateway.group)?.member.liveState?.line.size, 1);
  const sell = (session: string, timeoutMs: number) =>
    gateway.results({
      session: `${SESSION}-${session}`,
      seq: 1,
      timeoutMs,
      calls: [["stock", "increment", "tea", -1]],
    });
  await sell("first", 100).catch(() => {});
  const second = sell("second", 5_000);
  await nodes.sleep(50);
  deepEqual(await Promise.all([sell("first", 5_000), second]), [[8], [7]]);
  nodes.heal();
  await stuck;
});
