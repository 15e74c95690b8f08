import { equal, throws } from "node:assert/strict";
import { defineMachine, type GroupTuning } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];
const rules = (version: number) =>
  defineMachine("rules", {
    version,
    state: () => ({}),
    commands: { version: (_, __: null, context) => context.version },
  });

/** Deploys version 2 with ada as the leader. @returns a function that reads the group's version */
async function deployHotfix(nodes: Nodes, ofLeader: GroupTuning, ofOthers: GroupTuning) {
  const disks = new Map(NAMES.map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]));
  const deploy = async (name: string, version: number, tuning: GroupTuning) => {
    if (nodes.has(name)) await nodes.network(name).close();
    const network = await nodes.start(name, { disk: disks.get(name) as SimDisk });
    return network.groups.join("shop", { machine: rules(version), expect: 3, tuning });
  };
  for (const name of ["bob", "cyd"]) await deploy(name, 1, {});
  await (await deploy("ada", 1, {})).execute({ version: null });
  for (const name of ["bob", "cyd"]) await (await deploy(name, 2, ofOthers)).when.online();
  const ada = await deploy("ada", 2, ofLeader);
  await ada.when.online();
  await ada.transferLeadership(nodes.network("ada").peerId);
  return async () => (await ada.execute({ version: null })).result;
}

scenario("a new version takes effect after the leader's `versionDelayMs`", async (nodes) => {
  const version = await deployHotfix(nodes, { versionDelayMs: 20_000 }, {});
  await nodes.sleep(10_000);
  equal(await version(), 1);
  await nodes.sleep(16_000);
  equal(await version(), 2);
});

scenario("a follower's `versionDelayMs` has no effect", async (nodes) => {
  const version = await deployHotfix(nodes, {}, { versionDelayMs: 20_000 });
  await nodes.sleep(120_000);
  equal(await version(), 1);
});

scenario("rejects a negative `versionDelayMs`", async (nodes) => {
  const { groups } = await nodes.start("ada");
  throws(() => groups.join("shop", { expect: 1, tuning: { versionDelayMs: -1 } }), /versionDelayMs.* from 0/);
});
