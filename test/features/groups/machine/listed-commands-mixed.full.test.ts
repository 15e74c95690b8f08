// Deploys from the previous release that add a class's list of commands, and the wall clock. They need the git history.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { type AnyMachine, type defineClassMachine, defineMachine, type Group } from "../../../../src/groups/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { latestVersion } from "../../../compat/builds/releases.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { JOIN, LEAVE, line, New, Old } from "./line-kit.ts";

const released = await releaseWith<
  Build & { defineClassMachine: typeof defineClassMachine; defineMachine: typeof defineMachine }
>(latestVersion(), 'export { defineClassMachine, defineMachine } from "./src/groups/index.ts";');
const NAMES = ["ada", "bob", "cyd"];

/** Nodes that run the previous release whenever they get the state machine `before`. `eve` is an observer. */
function serviceOf<M extends AnyMachine>(nodes: Nodes, before: M, tuning = {}) {
  const [disks, groups] = [new Map<string, FileDisk>(), new Map<string, Group<M>>()];
  const deploy = async (machine: M, names: readonly string[]): Promise<void> => {
    for (const name of names) {
      if (nodes.has(name)) await nodes.network(name).close();
      const disk = disks.get(name) ?? new FileDisk(nodes.world.random.fork(name));
      disks.set(name, disk);
      const network = await nodes.start(name, { disk, ...(machine === before && { create: released.createNode }) });
      const role = name === "eve" ? ({ leadership: "observer" } as const) : { expect: 3 };
      groups.set(name, network.groups.join("line", { ...role, machine, tuning }));
    }
    for (const group of groups.values()) await group.when.online();
  };
  /** Runs `use` for each member, under each leader. */
  const everywhere = async (use: (group: Group<M>) => Promise<unknown>): Promise<void> => {
    for (const name of NAMES) {
      await nodes.sleep(1_000);
      const next = groups.get(name) as Group<M>;
      if (!next.isLeader) await next.transferLeadership(nodes.network(name).peerId);
      for (const group of groups.values()) await use(group);
    }
  };
  return { deploy, everywhere, groups };
}

scenario("a class gets its list, and is rolled back, without a failed call", async (nodes) => {
  const before = line(true, {}, released.defineClassMachine);
  const { deploy, everywhere, groups } = serviceOf(nodes, before);
  await deploy(before, [...NAMES, "eve"]);
  await groups.get("ada")?.executeMany([JOIN, LEAVE]);
  let length = 0;
  for (const machine of [New, before]) {
    for (const name of NAMES) {
      await deploy(machine, [name]);
      await everywhere(async (group) => {
        deepEqual((await group.executeMany([JOIN, JOIN, LEAVE])).result.at(-1), ++length);
      });
    }
  }
});

scenario("no member without a list halts once the group agrees on names", async (nodes) => {
  const before = line(true, {}, released.defineClassMachine);
  const { deploy, groups } = serviceOf(nodes, before, { versionDelayMs: 20_000 });
  await deploy(before, [...NAMES, "eve"]);
  for (const name of NAMES) await deploy(New, [name]);
  for (const waitMs of [1_000, 20_000, 1_000]) {
    await nodes.sleep(waitMs);
    await groups.get("ada")?.executeMany([JOIN, JOIN, LEAVE]);
  }
  deepEqual(nodes.network("ada").status().groups[0]?.requiredCommands, ["join", "leave"]);
  let length = 3;
  for (const name of NAMES) {
    await deploy(before, [name]);
    for (const group of groups.values()) equal((await group.execute(JOIN)).result, ++length);
  }
});

scenario("a deploy that directly follows the one with the list cannot lose its new command", async (nodes) => {
  const before = line(false, {}, released.defineClassMachine);
  const { deploy, everywhere, groups } = serviceOf(nodes, before);
  await deploy(before, NAMES);
  for (const name of NAMES) await deploy(Old, [name]);
  for (const name of ["ada", "bob"]) {
    await deploy(New, [name]);
    await everywhere(() => rejects(async () => groups.get(name)?.execute(LEAVE), { code: "command-unsupported" }));
  }
  await deploy(New, ["cyd"]);
  equal((await groups.get("cyd")?.execute(LEAVE))?.result, -1);
});

scenario("both releases give each command the same time, while a deploy ends the pausing clock", async (nodes) => {
  const stamps = (define: typeof defineMachine, clock: "pausing" | "wall") =>
    define("stamps", {
      clock,
      state: () => ({ times: [] as number[] }),
      commands: { stamp: ({ times }) => times[times.push(Date.now()) - 1] as number },
      queries: { times: ({ times }) => [...times] },
    });
  const [before, after] = [stamps(released.defineMachine, "pausing"), stamps(defineMachine, "wall")];
  const { deploy, everywhere, groups } = serviceOf(nodes, before);
  await deploy(before, NAMES);
  for (const name of NAMES) nodes.world.node(name).jumpWallClock(3_600_000);
  const times: number[] = [];
  const stamp = () => everywhere(async (group) => times.push((await group.execute("stamp")).result));
  const behindMs = () => nodes.network("ada").clock.nowMs() - (times.at(-1) as number);
  await stamp();
  ok(behindMs() > 3_500_000);
  for (const machine of [after, before]) {
    for (const name of NAMES) {
      await deploy(machine, [name]);
      await stamp();
      for (const group of groups.values()) deepEqual((await group.query("times")).result, times);
    }
    ok(Math.abs(behindMs()) < 5_000, `the clock is ${behindMs()} ms behind`);
  }
});
