// This counter lets an operator distinguish a failure from a deploy.
import { equal } from "node:assert/strict";
import { scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];

scenario("a crash of the leader counts as a failover, but three rolling restarts do not", async (nodes) => {
  const metric = (node: string, name: string): number =>
    Number(new RegExp(`^mosaik_group_${name}\\{.*\\} (\\d+)$`, "m").exec(nodes.network(node).metrics())?.[1]);
  const failovers = (names: readonly string[]): number =>
    names.reduce((sum, name) => sum + metric(name, "failovers_total"), 0);
  await nodes.online(NAMES);
  for (const name of [...NAMES, ...NAMES, ...NAMES]) {
    await nodes.network(name).close();
    await nodes.online([name], { expect: 3 });
    await nodes.sleep(5_000);
    equal(failovers(NAMES), 0);
  }
  const leader = NAMES.find((name) => metric(name, "leader") === 1) ?? "";
  nodes.kill(leader);
  await nodes.sleep(10_000);
  equal(failovers(NAMES.filter((name) => name !== leader)), 1);
});
