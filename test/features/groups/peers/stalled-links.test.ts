// A firewall silently drops the connections that it has forgotten, and lets new ones through. All times are virtual.
import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { type CollectionGroup, defineMap } from "../../../../src/index.ts";
import { inspectGroup, keepBusy } from "../../../sim/stories/busy-nodes.ts";
import { simulate } from "../../../support/simulate.ts";
import {
  answerAtDial,
  forget,
  keepsConnections,
  startCluster,
  survivesFirewall,
  writeMs,
} from "./stalled-links-kit.ts";

const ONCE = { seeds: 1 };
const Blobs = defineMap<number, Uint8Array>("blobs");
/** The last two share a multiplexed connection. */
const MANY = { groupCount: 10 };

test("a firewall that forgets all connections pauses writes briefly and ends no lock", () =>
  simulate(async (sim) => {
    const cluster = await startCluster(sim, { mayAllLead: true });
    await survivesFirewall(cluster, cluster.members, 5_000);
  }, ONCE));

test("a follower whose connections a firewall forgets keeps its lock, and its leader", () =>
  simulate(async (sim) => {
    const cluster = await startCluster(sim);
    const terms = (): string => cluster.members.map(({ groups }) => groups[0]?.term).join();
    const before = terms();
    await survivesFirewall(cluster, [cluster.members[1]], 4_000);
    equal(terms(), before);
  }, ONCE));

test("hibernating groups replace forgotten connections before their next call, even multiplexed ones", () =>
  simulate(async (sim) => {
    const cluster = await startCluster(sim, MANY);
    ok(inspectGroup(cluster.members[0].node, "shop-9")?.isHibernating);
    forget(cluster, cluster.members);
    await sim.sleep(6_000);
    const tookMs = await writeMs(cluster.sim, cluster.members);
    ok(tookMs < 100, `took ${tookMs} ms`);
  }, ONCE));

test("a dial that waits on a forgotten multiplexed connection starts again when the stall is found", () =>
  simulate(
    async (sim) => {
      const cluster = await startCluster(sim, MANY);
      const [{ node: first }, { node }] = cluster.members;
      await first.network.collections.join("late", { expect: 1 }).when.online();
      await sim.sleep(10_000);
      forget(cluster, cluster.members);
      const groups = [node.network.collections.join("late", { leadership: "observer" })];
      const tookMs = await writeMs(cluster.sim, [{ node, groups }]);
      // The hello would time out after 5 s.
      ok(tookMs < 5_000, `took ${tookMs} ms`);
    },
    { seeds: 3 },
  ));

test("a frozen member gets one trial connection from each peer at a time, and keeps its links", () =>
  simulate(async (sim) => {
    const cluster = await startCluster(sim, MANY);
    const dials = await keepsConnections(cluster, async () => {
      cluster.members[1].node.pause();
      await sim.sleep(5_500);
      cluster.members[1].node.resume();
    });
    ok(dials <= 2, `${dials} dials`);
  }, ONCE));

test("a member that runs long tasks gets no trial connection for each of them", () =>
  simulate(async (sim) => {
    const cluster = await startCluster(sim);
    const { simulation } = cluster.sim;
    const endUs = simulation.world.nowUs + 90_000_000;
    const dials = await keepsConnections(cluster, async () => {
      await keepBusy(simulation, cluster.members[1].node, 3_000, () => simulation.world.nowUs > endUs);
    });
    ok(dials <= 4, `${dials} dials`);
  }, ONCE));

for (const [when, count] of [
  ["the trial", 1],
  ["the dial that would replace it", 2],
] as const) {
  test(`a link that answers during ${when} stays`, () =>
    simulate(async (sim) => {
      const cluster = await startCluster(sim);
      await keepsConnections(cluster, () => answerAtDial(cluster, count));
    }, ONCE));
}

test("a link whose answers wait behind bulk data gets no trial connection", () =>
  simulate(async (sim) => {
    const cluster = await startCluster(sim);
    const blobs = (cluster.members[0].groups[0] as CollectionGroup).collection(Blobs);
    const observer = await cluster.sim.simulation.addNode("far");
    await observer.network.collections.join("shop-0", { leadership: "observer" }).when.online();
    // The observer first closes the connections that it does not need.
    await sim.sleep(30_000);
    const dials = await keepsConnections(cluster, async () => {
      const concerns = (_: string, to: string): boolean => to === observer.address;
      cluster.sim.disturb({ kind: "rate-limit", concerns, bytesPerSecond: 125_000 });
      for (let key = 0; key < 40; key++)
        await Promise.all([blobs.set(key, new Uint8Array(key % 15 === 0 ? 900_000 : 1)), sim.sleep(500)]);
    });
    equal(dials, 0);
  }, ONCE));
