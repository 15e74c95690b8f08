import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import { type RoleOptions, THIS_CODE } from "../../../src/groups/index.ts";
import { defineMachine, defineMap, type Group } from "../../../src/index.ts";
import type { SimulatedNode } from "../../../src/sim/simulation.ts";
import { RunViolation } from "../invariants/index.ts";
import { inspectGroup, keepBusy } from "./busy-nodes.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

/** Counts its commands, so its state stays small however large they are. */
const Sink = defineMachine("sink", {
  state: () => ({ count: 0 }),
  commands: { put: (state, _bytes: Uint8Array) => ++state.count },
  queries: { count: ({ count }) => count },
});
const MEGABYTE = new Uint8Array(1_000_000);

interface Member {
  readonly node: SimulatedNode;
  readonly group: Group<typeof Sink>;
}

/** Starts a group in which `ada` leads. @param roles - the `leadership` of the others */
async function sinks<const Roles extends readonly ("normal" | "never" | "observer")[]>(
  sim: StorySim,
  roles: Roles,
): Promise<[Member, ...{ [Index in keyof Roles]: Member }]> {
  const members: Member[] = [];
  for (const [i, role] of ["normal" as const, ...roles].entries()) {
    const node = await sim.simulation.addNode(["ada", "bob", "cyd", "dan"][i] as string);
    const leadership = role === "never" ? "never" : undefined;
    const options: RoleOptions = role === "observer" ? { leadership: "observer" } : { expect: 3, leadership };
    members.push({ node, group: node.join("sink", { ...options, machine: Sink }) as unknown as Member["group"] });
  }
  await Promise.all(members.map(({ group }) => group.execute({ put: new Uint8Array(1) })));
  const { node, group } = members[0] as Member;
  await group.transferLeadership(node.peerId);
  await sim.until(() => group.isLeader, { withinMs: 5_000 });
  return members as never;
}

/** Writes megabytes one by one, and checks after each what the stuck members hold for their disks. */
async function flood(writer: Member, megabytes: number, stuck: readonly Member[]): Promise<void> {
  for (let done = 0; done < megabytes; done++) {
    await writer.group.execute({ put: MEGABYTE });
    for (const { node } of stuck) {
      const { last, raft } = inspectGroup(node, "sink") ?? {};
      const entries = (last?.index ?? 0) - (raft?.durable ?? 0);
      // One append or one fetch may overshoot, and a few entries are not commands.
      if (entries * MEGABYTE.length > LIMITS.unwrittenBytesMax + 8 * MEGABYTE.length)
        throw new RunViolation("bounded-memory", `${entries} entries of 1 MB wait for the disk of ${node.name}`);
    }
  }
}

story("a leader and an observer with stuck disks hold a bounded queue, and catch up later", async (sim) => {
  const [ada, bob, , dan] = await sinks(sim, ["normal", "normal", "observer"]);
  // `flood` would count the small entries whose sync is still postponed as megabytes.
  await sim.sleep(100);
  for (const { node } of [ada, dan]) node.disk.stick();
  await flood(bob, 48, [ada, dan]);
  ok(!ada.group.isLeader);
  await sim.until(() => ada.group.state === "offline" && dan.group.state === "offline", { withinMs: 10_000 });
  for (const { node } of [ada, dan]) node.disk.unstick();
  for (const { group } of [ada, dan]) {
    await sim.until(() => group.state === "online", { withinMs: 20_000 });
    equal((await group.query("count", { consistency: "strong" })).result, 52);
  }
});

story("a leader with a stuck disk hands over, although the others commit without it", async (sim) => {
  const [ada, bob] = await sinks(sim, ["normal", "normal"]);
  ada.node.disk.stick();
  // Three seconds make a disk stuck. The commands are too small to fill its queue.
  for (let count = 0; count < 24; count++)
    await Promise.all([bob.group.execute({ put: new Uint8Array(1) }), sim.sleep(250)]);
  if (ada.group.isLeader) throw new RunViolation("stuck-disk", "ada has led for 6 s without her disk");
  ada.node.disk.unstick();
  await sim.until(() => ada.group.state === "online", { withinMs: 20_000 });
  equal((await ada.group.query("count", { consistency: "strong" })).result, 27);
});

story("a leader with a stuck disk and no successor rejects writes until the disk responds", async (sim) => {
  const [ada, bob] = await sinks(sim, ["never", "never"]);
  ada.node.disk.stick();
  const error = await flood(bob, 48, [ada]).catch((cause: unknown) => cause);
  if (error instanceof RunViolation) throw error;
  await rejects(bob.group.execute({ put: MEGABYTE }), { code: "storage-full", outcome: "not-applied" });
  ada.node.disk.unstick();
  await sim.until(() => inspectGroup(ada.node, "sink")?.isFull === false, { withinMs: 5_000 });
  await sim.sleep(100);
  await bob.group.execute({ put: MEGABYTE });
  ok(ada.group.isLeader);
});

story("a member whose application runs long tasks keeps up with the group", async (sim) => {
  const [ada, bob] = await sinks(sim, ["normal", "normal"]);
  let isOver = false;
  const busy = keepBusy(sim.simulation, bob.node, 200, () => isOver);
  // Each batch fills a slice, and three arrive during each task.
  const batch = Array.from({ length: 2_048 }, () => ({ put: new Uint8Array(0) }));
  for (let count = 0; count < 60; count++) await Promise.all([ada.group.executeMany(batch), sim.sleep(67)]);
  const behind = (ada.group.position - bob.group.position) / batch.length;
  isOver = true;
  await busy;
  if (behind > 15) throw new RunViolation("keeps-up", `bob is ${behind} of 60 batches behind`);
});

story("a member whose application runs long tasks keeps up with megabytes of writes", async (sim) => {
  const [ada, bob] = await sinks(sim, ["normal", "normal"]);
  sim.link(ada.node, bob.node, { delayMs: 1 });
  let isOver = false;
  const busy = keepBusy(sim.simulation, bob.node, 500, () => isOver);
  // Five commands arrive during each task, which is more than a link's first window.
  const put = new Uint8Array(60_000);
  for (let count = 0; count < 100; count++) await Promise.all([ada.group.execute({ put }), sim.sleep(100)]);
  const tasks = (ada.group.position - bob.group.position) / 5;
  isOver = true;
  await busy;
  if (tasks > 3) throw new RunViolation("keeps-up", `bob is ${tasks} of 20 tasks behind`);
});

/** What the members of a group of collections do while they take snapshots. */
async function watchSnapshots(sim: StorySim, prepare: (nodes: readonly SimulatedNode[]) => void): Promise<void> {
  sim.simulation.groupCode = { ...THIS_CODE, snapshotTurnBytesMin: 0 };
  const nodes: SimulatedNode[] = [];
  for (const name of ["ada", "bob", "cyd"]) nodes.push(await sim.simulation.addNode(name));
  const tuning = { snapshotEveryEntries: 100 };
  const groups = nodes.map(({ network }) => network.collections.join("data", { expect: 3, tuning }));
  const map = (groups[0] as (typeof groups)[0]).collection(defineMap<string, number>("numbers"));
  await map.set("first", 0);
  prepare(nodes);
  const up = nodes.filter(({ isUp }) => isUp);
  // A snapshot then takes at least one slow sync, which is long enough to see it.
  for (const { disk } of up) disk.setSyncDelay({ fromUs: 40_000, toUs: 40_000 });
  const membersOf = () => up.map((node) => inspectGroup(node, "data"));
  let isOver = false;
  const writing = (async () => {
    for (let count = 0; count < 100; count++) await map.set("key", count);
    await sim.sleep(3_000);
    isOver = true;
  })();
  for (; !isOver; await sim.sleep(20)) {
    const writers = membersOf().filter((member) => member?.isWritingSnapshot === true).length;
    if (writers > 1) throw new RunViolation("free-majority", `${writers} of 3 voters are writing a snapshot`);
  }
  await writing;
  deepEqual(
    membersOf().map((member) => member?.raft?.snapshotIndex),
    up.map(() => 100),
  );
}

story("voters write the same snapshot one after the other", (sim) => watchSnapshots(sim, () => {}));

story("a voter that is down does not keep the others from their snapshots", (sim) =>
  watchSnapshots(sim, ([, bob]) => bob?.crash({ silent: false })),
);
