// A voter that is connected and answers heartbeats, but stores nothing.
import { deepEqual, match, ok } from "node:assert/strict";
import { defineMachine } from "../../../../src/groups/index.ts";
import type { StorageFactory } from "../../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { addFive, Pod, startPods } from "./kit.ts";

const isLagging = ({ problems }: Pod): boolean => problems.includes("voter-lagging");

/** A state of six snapshot chunks. */
const Large = defineMachine("large", {
  state: () => ({ texts: [] as string[] }),
  commands: { push: (state, text: string) => state.texts.push(text) },
});

/** Three voters. The second one has just returned, and needs a snapshot. `prepare` runs while it is down. */
async function returnAfterCompaction(nodes: Nodes, prepare: (pod: Pod) => void): Promise<[Pod, Pod]> {
  const pods = ["ada", "bob", "cyd"].map((name) => new Pod(nodes, name));
  const start = async ({ name, disk, options }: Pod) => {
    const network = await nodes.start(name, { disk, ...options });
    return network.groups.join("large", { expect: 3, machine: Large, tuning: { snapshotEveryEntries: 8 } });
  };
  const groups = [];
  for (const pod of pods) groups.push(await start(pod));
  await nodes.within(20_000, Promise.all(groups.map((group) => group.execute({ push: "" }))));
  const at = groups.findIndex(({ isLeader }) => isLeader);
  const [leader, away] = [pods[at], pods[(at + 1) % 3]] as [Pod, Pod];
  away.kill();
  for (let count = 0; count < 50; count++) await groups[at]?.execute({ push: `${count}`.padEnd(30_000, "x") });
  await nodes.sleep(1_000);
  prepare(away);
  await start(away);
  return [leader, away];
}

/** Each chunk of a snapshot takes six seconds to write. */
function slowSnapshots(nodes: Nodes, { name, disk }: Pod): StorageFactory {
  const stores = disk.storage(nodes.world.env(name));
  const open: StorageFactory["open"] = async (group) => {
    const store = await stores.open(group);
    const create = store.createSnapshot.bind(store);
    store.createSnapshot = async (place) => {
      const writer = await create(place);
      return { ...writer, write: (chunk) => nodes.sleep(6_000).then(() => writer.write(chunk)) };
    };
    return store;
  };
  return { isDurable: true, open };
}

scenario("a voter that stores nothing for 30 seconds is a problem and a metric, until it catches up", async (nodes) => {
  const [leader, stuck, third] = await startPods(nodes);
  stuck.disk.stick();
  await addFive(nodes, leader);
  await nodes.sleep(28_000);
  deepEqual([leader, stuck].map(isLagging), [false, false]);
  await nodes.sleep(5_000);
  deepEqual([leader, stuck, third].map(isLagging), [true, true, false]);
  await expectProblem(
    nodes,
    leader.name,
    "voter-lagging",
    /^voter .* lags behind in group `counter` and has made no progress/,
  );
  match(nodes.network(leader.name).metrics(), /^mosaik_group_voters_lagging\{.*\} 1$/m);
  stuck.disk.unstick();
  for (const { name } of [leader, stuck]) await expectResolved(nodes, name, "voter-lagging", 2_000);
  match(nodes.network(leader.name).metrics(), /^mosaik_group_voters_lagging\{.*\} 0$/m);
});

scenario("a voter that is down, or has just returned, is not reported as lagging", async (nodes) => {
  const [leader, away] = await startPods(nodes);
  away.kill();
  await addFive(nodes, leader);
  await nodes.sleep(40_000);
  await away.start();
  await away.ready();
  ok(nodes.log.every(({ fields }) => fields.problem !== "voter-lagging"));
});

scenario("a snapshot that is written slowly is progress", async (nodes) => {
  const [, slow] = await returnAfterCompaction(nodes, (pod) => {
    pod.options = { storage: slowSnapshots(nodes, pod) };
  });
  const startMs = nodes.nowMs();
  await slow.ready(60_000);
  ok(nodes.nowMs() - startMs > 33_000, `took ${nodes.nowMs() - startMs} ms`);
  ok(nodes.log.every(({ fields }) => fields.problem !== "voter-lagging"));
});

scenario("a snapshot that keeps failing is no progress", async (nodes) => {
  const [leader, full] = await returnAfterCompaction(nodes, ({ disk }) => disk.setRoom(300_000));
  await nodes.sleep(36_000);
  deepEqual([leader, full].map(isLagging), [true, true]);
  full.disk.setRoom();
  await expectResolved(nodes, leader.name, "voter-lagging");
});
