// 0.7.0 has version 4 of the state machine for collections, and 0.8.0 has version 5.
import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { VERSION } from "../../../../src/env/index.ts";
import { type Build, CURRENT, defineMap, releaseOf } from "../../../compat/builds/builds.ts";
import { Nodes } from "../../../support/groups/nodes.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";
import { SECRET, statusOf } from "../cluster-status.ts";

const release = await releaseOf("0.7.0");
const VOTERS = ["ada", "bob", "cyd"];
const MINUTE_MS = 60_000;
const Prices = defineMap<string, number>("prices");

it("a reading observer of 0.7.0 gets changes an hour after its voters were upgraded", async () => {
  const nodes = new Nodes(FIRST_SEED, { eventsMax: 10_000_000, virtualMsMax: 120 * MINUTE_MS });
  const deploy = async (name: string, { createNode: create, memoryStorageFactory }: Build) => {
    if (nodes.has(name)) await nodes.network(name).close();
    const storage = memoryStorageFactory(nodes.world.env(name));
    const network = await nodes.start(name, { create, storage, nodeName: name, secret: SECRET });
    const role = VOTERS.includes(name) ? { expect: 3 } : { leadership: "observer" as const };
    return network.collections.join("bus", role).collection(Prices);
  };
  await nodes.world.run(async () => {
    for (const name of ["ada", "bob"]) await deploy(name, release);
    let written = await deploy("cyd", release);
    await written.set("tea", 1);
    const read = await deploy("ticker", release);
    await nodes.network("ticker").when.ready();
    for (const name of VOTERS) {
      written = await deploy(name, CURRENT);
      await nodes.network(name).when.ready();
    }
    await nodes.sleep(60 * MINUTE_MS);
    await written.set("tea", 2);
    await nodes.sleep(1_000);
    equal(read.get("tea"), 2);
    const waiting = await statusOf(nodes);
    deepEqual([waiting.problems, waiting.groups[0]?.pendingVersion?.waitsFor], [[], ["ticker"]]);

    // The group switches while the observer is stopped.
    await nodes.network("ticker").close();
    await nodes.sleep(11 * MINUTE_MS);
    await deploy("ticker", release);
    await nodes.sleep(MINUTE_MS);
    const namesRelease = ({ message }: { message: string }) => message.includes(`upgrade to mosaik ${VERSION}`);
    ok(nodes.network("ticker").status().problems.some(namesRelease));
    const { problems, notes } = await statusOf(nodes);
    deepEqual([problems.map(({ code }) => code), notes], [["observer-outdated"], []]);
    ok(problems.every(namesRelease));
    await nodes.closeAll();
  });
});
