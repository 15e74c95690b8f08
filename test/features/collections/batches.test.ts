import { deepEqual, equal } from "node:assert/strict";
import { defineList, defineLocks, defineMap } from "../../../src/collections/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

scenario("a later call does not overtake a source that fits one batch", async (nodes) => {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
  const [map, list] = [group.collection(defineMap("map")), group.collection(defineList("list"))];
  const lease = await group.collection(defineLocks("locks")).acquire("k");
  await Promise.all([
    map.setMany(Object.entries({ a: "first", b: "first" }), { lease }),
    map.set("a", "second"),
    map.delete("b"),
    list.pushMany([1, 2]),
    list.push(3),
    lease.release(),
  ]);
  deepEqual([...map], [["a", "second"]]);
  deepEqual([...list], [1, 2, 3]);
});

scenario("a failure after the first batch says how many items were applied", async (nodes) => {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1, maxBytes: 500_000 });
  const list = group.collection(defineList("list"));
  const large = "x".repeat(200_000);
  const failureOf = (items: unknown[]) =>
    list.pushMany(items).catch(({ code, outcome, details }) => [code, outcome, details.applied, details.rejected]);
  deepEqual(await failureOf([large, large, large]), ["group-full", "unknown", 2, [large]]);
  deepEqual(await failureOf([large]), ["group-full", "not-applied", undefined, [large]]);
  equal(list.length, 2);
});
