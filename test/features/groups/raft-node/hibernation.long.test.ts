import { deepEqual, ok } from "node:assert/strict";
import { THIS_CODE } from "../../../../src/groups/api/group-registry.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { asleep, type Handles, joinLedBy, leaderOf, NAMES, startAll, untilAsleep } from "../hibernation-kit.ts";

/** Counts all timers and all arrivals of bytes. */
async function eventsPerMinute(nodes: Nodes, groups: number): Promise<number> {
  await untilAsleep(nodes, groups);
  await nodes.sleep(3_000);
  const before = nodes.world.events;
  await nodes.sleep(60_000);
  return nodes.world.events - before;
}

scenario(
  "more hibernating groups cause hardly more timers and packets, and all survive the loss of a node",
  async (nodes) => {
    // All groups share one connection, because each connection has a keep-alive.
    await startAll(nodes, { code: { ...THIS_CODE, ownConnectionsMax: 0 } });
    const join = (number: number): Promise<Handles> => joinLedBy(nodes, `group ${number}`, NAMES[number % 3] as string);
    const groups = await Promise.all([0, 1, 2].map(join));
    const few = await eventsPerMinute(nodes, 3);
    groups.push(...(await Promise.all(Array.from({ length: 21 }, (_, at) => join(3 + at)))));
    const many = await eventsPerMinute(nodes, 24);
    // Each member's store is still checked a few times a minute.
    ok((many - few) / (21 * NAMES.length) < 10, `${many} events per minute with 24 groups, and ${few} with 3`);
    nodes.kill("ada", { silent: true });
    const isLed = (handles: Handles): boolean => ["bob", "cyd"].some((name) => handles.get(name)?.isLeader);
    await nodes.within(
      6_000,
      nodes.until(() => groups.every(isLed)),
    );
  },
);

scenario(
  "groups with different tuning hibernate behind one heartbeat, and each fails over at its own pace",
  async (nodes) => {
    await startAll(nodes);
    const slow = await joinLedBy(nodes, "slow", "ada", { heartbeatIntervalMs: 1_000, electionTimeoutMs: 5_000 });
    await nodes.sleep(10_000);
    await untilAsleep(nodes, 1);
    const fast = await joinLedBy(nodes, "fast", "ada", { heartbeatIntervalMs: 50, electionTimeoutMs: 200 });
    await untilAsleep(nodes, 2);
    for (let second = 0; second < 10; second++) {
      await nodes.sleep(1_000);
      deepEqual(
        NAMES.map((name) => asleep(nodes, name)),
        [2, 2, 2],
      );
    }
    const [leader, term] = [leaderOf(fast), slow.get("bob")?.term];
    nodes.world.node(leader).pause();
    const others = [...fast].filter(([name]) => name !== leader);
    await nodes.within(
      900,
      nodes.until(() => others.some(([, handle]) => handle.isLeader)),
    );
    nodes.world.node(leader).resume();
    await nodes.sleep(10_000);
    deepEqual(slow.get("bob")?.term, term);
  },
);
