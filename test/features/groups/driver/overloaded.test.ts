import { equal } from "node:assert/strict";
import type { Network } from "../../../../src/index.ts";
import { counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { join, OLD, oldGroup } from "../silence-kit.ts";

const TASK_MS = 500;

/** Runs tasks back to back in a node's process, with one event-loop tick between them. */
async function overload(nodes: Nodes, name: string, isOver: () => boolean): Promise<void> {
  while (!isOver()) {
    nodes.world.node(name).pause();
    await nodes.sleep(TASK_MS);
    nodes.world.node(name).resume();
    await nodes.sleep(0);
  }
}

// A real process accepts one connection per tick, so under overload a new connection may wait for longer than a dial does.
scenario("new members join next to overloaded ones whose listen backlogs are full", async (nodes) => {
  await oldGroup(nodes);
  const networks: Network[] = [];
  for (const name of ["d", "e", "f", "g"]) networks.push(await nodes.start(name));
  await nodes.sleep(1_000);
  let isOver = false;
  const loads = OLD.map((name) => overload(nodes, name, () => isOver));
  for (const name of OLD) nodes.backlogged.add(name);

  const groups = networks.map((network) => join(network));
  const untilMs = nodes.nowMs() + 30_000;
  const countReady = (): number => networks.filter((network) => network.status().ready).length;
  while (countReady() < groups.length && nodes.nowMs() < untilMs) await nodes.sleep(TASK_MS);
  equal(countReady(), groups.length);
  for (const group of groups) equal(await counted(group), 7);
  isOver = true;
  await Promise.all(loads);
});
