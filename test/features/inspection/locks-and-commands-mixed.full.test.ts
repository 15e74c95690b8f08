// Locks and required commands with the real nodes and the real command of 0.10.0. It needs the git history.
import { deepEqual, match } from "node:assert/strict";
import { type Build, releaseWith } from "../../compat/builds/builds.ts";
import { type NodeOptions, type Nodes, scenario } from "../../support/groups/nodes.ts";
import type { CommandCode } from "./hidden-groups-kit.ts";
import { startShop, statusCommand } from "./status-kit.ts";

const release = await releaseWith<Build & CommandCode>(
  "0.10.0",
  'export { clusterStatusOf, InspectionClient, Surveyor } from "./src/inspection/index.ts";',
);
const OLD = { create: release.createNode };
const LOCK = /^shop\/stock +tea +bob +\d+ s +2$/m;

async function startBusyShop(nodes: Nodes, optionsOf?: (name: string) => NodeOptions): Promise<void> {
  const { ada, bob, waitFor } = await startShop(nodes, optionsOf);
  await ada.orders.execute("place");
  await bob.locks.acquire("tea");
  waitFor("tea", 2);
  await nodes.sleep(1_000);
}

scenario("nodes of 0.10.0 report their locks, and are named as too old to list commands", async (nodes) => {
  await startBusyShop(nodes, () => OLD);
  const { text } = await statusCommand(nodes)();
  match(text, LOCK);
  match(text, /^orders .* unknown, needs mosaik 0\.11\.0 on ada, bob, cyd$/m);
});

scenario("one upgraded follower lists the commands", async (nodes) => {
  await startBusyShop(nodes, (name) => (name === "bob" ? {} : OLD));
  const { text } = await statusCommand(nodes)();
  match(text, LOCK);
  match(text, /^orders .* place$/m);
});

scenario("the command of 0.10.0 reads today's nodes", async (nodes) => {
  await startBusyShop(nodes);
  const { verdict, groups, nodes: all } = (await statusCommand(nodes, release)()).json;
  deepEqual(
    [verdict, all.filter(({ hasAnswered }) => hasAnswered).length, groups[0]?.version, groups[1]?.collections?.waiting],
    ["well", 3, 1, 2],
  );
});
