import { deepEqual, ok } from "node:assert/strict";
import { z } from "zod";
import { type CollectionGroup, defineMap } from "../../../src/collections/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { three } from "../collections/members.ts";
import { serve, TOKEN } from "./kit.ts";

const Users = defineMap("users", { schema: z.object({ name: z.string() }) });

scenario("a gateway that lacks the entry which an `update` has read still keeps its fields", async (nodes) => {
  const groups = await three(nodes);
  const [names, at] = [["ada", "bob", "cyd"], groups.findIndex((group) => !group.isLeader)];
  const [lagging, leader] = [groups[at], groups.find((group) => group.isLeader)] as [CollectionGroup, CollectionGroup];
  const { numbered } = serve(lagging, { token: TOKEN, collections: [Users] });
  const stored = leader.collection(defineMap("users"));
  nodes.cut(names.slice(at, at + 1), names.toSpliced(at, 1));
  const { position } = await stored.set("a", { name: "ada", plan: "paid" });
  const writes = [["users", "set", "a", { name: "bob", plan: "paid" }, { keepLifetime: true }]];
  const updated = numbered(1, ["", "transaction", { checks: [["users", "a", position]], writes }]);
  await nodes.sleep(50);
  ok(lagging.position < position);
  nodes.heal();
  deepEqual(await updated, [true]);
  await leader.sync();
  deepEqual(stored.get("a"), { name: "bob", plan: "paid" });
});
