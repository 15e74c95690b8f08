import { ok } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { openNamed } from "../../support/open-named.ts";

scenario("a jump of the wall clock does not move the time that a writer's lease counts", async (nodes) => {
  const network = await nodes.start("ada");
  const db = openNamed(network, "shop", { expect: 1 });
  const timeOfWrite = async (sql: string): Promise<number> => {
    const { position } = await db.query(sql);
    const { incarnation } = network.inspect().groups[0] as { incarnation: never };
    return nodes.invariants.timeAt(incarnation, position) ?? Number.NaN;
  };
  const beforeMs = await timeOfWrite("CREATE TABLE items (name TEXT)");
  nodes.world.node("ada").jumpWallClock(3_600_000);
  const gainedMs = (await timeOfWrite("INSERT INTO items VALUES ('tea')")) - beforeMs;
  ok(gainedMs < 5_000, `the group's time gained ${gainedMs} ms`);
});
