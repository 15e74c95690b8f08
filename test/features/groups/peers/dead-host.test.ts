// A dead bootstrap host delays a node once. Later groups only dial it again, in case it has returned.
import { equal, ok } from "node:assert/strict";
import type { Network } from "../../../../src/index.ts";
import { Counter, type Counters, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const joinOn = (network: Network, name: string): Counters => network.groups.join(name, { expect: 1, machine: Counter });

/** The virtual time until a new group has formed. */
async function formingMs(nodes: Nodes, name: string): Promise<number> {
  const startMs = nodes.nowMs();
  await joinOn(nodes.network("new"), name).execute({ add: 1 });
  return nodes.nowMs() - startMs;
}

/** The node `old` serves the group `kept`. The node `new` cannot reach it, and has waited for it once. */
async function waitOnce(nodes: Nodes): Promise<Network> {
  await joinOn(await nodes.start("old"), "kept").execute({ add: 7 });
  await nodes.start("beacon", { bootstrap: [] });
  const starting = nodes.start("new");
  nodes.cut(["new", "beacon"], ["old"]);
  const network = await starting;
  await nodes.sleep(40_000);
  ok((await formingMs(nodes, "first")) >= 30_000);
  return network;
}

scenario("a dead host delays only the first new group", async (nodes) => {
  await waitOnce(nodes);
  for (const pauseMs of [0, 0, 700, 4_000, 120_000]) {
    await nodes.sleep(pauseMs);
    const tookMs = await formingMs(nodes, `tenant-${nodes.nowMs()}`);
    ok(tookMs < 4_000, `${tookMs} ms`);
  }
});

for (const pauseMs of [0, 100_000])
  scenario(`a later group finds a host that has just returned, ${pauseMs} ms after the first wait`, async (nodes) => {
    const network = await waitOnce(nodes);
    await nodes.sleep(pauseMs);
    // The node `old` dials no node, and the dial that the second group starts loses its packets.
    nodes.backlogged.add("old");
    nodes.heal();
    await nodes.sleep(6_000);
    await formingMs(nodes, "second");
    nodes.backlogged.clear();
    equal(await counted(joinOn(network, "kept"), "strong"), 7);
  });

scenario("a host that has refused a connection in between is waited for again", async (nodes) => {
  await waitOnce(nodes);
  nodes.kill("old");
  nodes.heal();
  await nodes.sleep(40_000);
  nodes.cut(["new"], ["old"]);
  await nodes.sleep(80_000);
  ok((await formingMs(nodes, "second")) >= 30_000);
});

scenario("a host that has answered in between is waited for again", async (nodes) => {
  await waitOnce(nodes);
  nodes.heal();
  await nodes.sleep(40_000);
  nodes.kill("old", { silent: true });
  await nodes.sleep(120_000);
  ok((await formingMs(nodes, "second")) >= 30_000);
});
