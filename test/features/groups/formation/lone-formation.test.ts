// With `expect: 1`, each of several nodes could form its own group, so none does unless `formation` allows it.
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { test } from "node:test";
import { asSiblings } from "../../../../src/discovery/index.ts";
import { defineMap, type NetworkOptions } from "../../../../src/index.ts";
import { Simulation } from "../../../../src/sim/simulation.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { Counter, type Counters, counted, expectErrors, scenario } from "../../../support/groups/nodes.ts";
import { nodesThatLogged } from "../../../support/groups/redeploy.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

const bootstrap = ["10.0.0.1:7000", "10.0.0.2:7000", "10.0.0.3:7000"];
const REFUSED = {
  code: "bad-option",
  message: /`expect` is 1 for the new group `counter`.*3 nodes.*MOSAIK_EXPECT.* to 3/,
};
const STOPPED = "the group's member stopped";

const CASES: readonly (readonly [string, NetworkOptions, isRefused: boolean])[] = [
  ["several addresses", { bootstrap }, true],
  ["a name of several hosts", { bootstrap: "pods:7000" }, true],
  ["no address", { bootstrap: [] }, false],
  ["one address", { bootstrap: "10.0.0.1:7000" }, false],
  ["a name of one dual-stack host", { bootstrap: "pod:7000" }, false],
  ["two names of one host", { bootstrap: "pod:7000, 10.0.0.1:7000" }, false],
  ["the slots of its workers", { bootstrap: asSiblings(() => [...bootstrap]) }, false],
  ["the addresses that the simulator supplies", {}, false],
  ["an ordinal", { bootstrap, formation: 0 }, false],
  ["`formation: allowed`", { bootstrap, formation: "allowed" }, false],
];

for (const [title, options, isRefused] of CASES) {
  test(`a node with \`expect: 1\` and ${title} ${isRefused ? "forms no" : "forms a"} group`, async () => {
    const simulation = new Simulation({ seed: FIRST_SEED });
    simulation.dns.name("pods", ["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    simulation.dns.name("pod", ["10.0.0.1", "fd00::1"]);
    const run = simulation.world.run(async () => {
      for (const name of ["ada", "bob"]) await simulation.addNode(name);
      const { network } = await simulation.addNode("cyd", { expect: 1, ...options });
      await network.groups.join("counter").when.online({ timeoutMs: 3_000 });
    });
    await (isRefused ? rejects(run, REFUSED.message) : run);
  });
}

scenario("processes with `expect: 1` that start together all fail, and acknowledge nothing", async (nodes) => {
  expectErrors(nodes, STOPPED, STOPPED, STOPPED);
  const groups = await nodes.join(["a", "b", "c"], { expect: 1 }, { bootstrap });
  // Each waits a second for a group after the one before it has left.
  await nodes.within(3_100, Promise.all(groups.map((group) => rejects(group.execute({ add: 1 }), REFUSED))));
});

scenario("the first write to a collection names the refusal as its cause", async (nodes) => {
  expectErrors(nodes, STOPPED);
  for (const name of ["a", "b"]) await nodes.start(name);
  const group = (await nodes.start("c", { bootstrap })).collections.join("counter", { expect: 1 });
  await rejects(group.collection(defineMap("stock")).set("tea", 3), ({ outcome, cause }) => {
    equal(outcome, "not-applied");
    match(String(cause), REFUSED.message);
    return true;
  });
});

scenario("a new process with `expect: 1` forms no second group during a partition", async (nodes) => {
  expectErrors(nodes, STOPPED);
  const [a] = (await nodes.join(["a"], { expect: 1 })) as [Counters];
  await a.execute({ add: 7 });
  const starting = nodes.join(["b"], { expect: 1 }, { bootstrap });
  nodes.cut(["a"], ["b"]);
  const [b] = (await starting) as [Counters];
  await nodes.start("beacon", { bootstrap: [] });
  await rejects(b.execute({ add: 1 }), REFUSED);
});

scenario("a member with the group on disk, a new member and an observer all serve with `expect: 1`", async (nodes) => {
  const disk = new SimDisk("a", nodes.world.random.fork("disk"));
  await (await nodes.join(["a"], { expect: 1 }, { disk }))[0]?.execute({ add: 7 });
  await nodes.network("a").close();
  const groups = [
    ...(await nodes.join(["a"], { expect: 1 }, { disk, bootstrap })),
    ...(await nodes.join(["b"], { expect: 1 }, { bootstrap })),
    ...(await nodes.join(["c"], { leadership: "observer" }, { bootstrap, expect: 1 })),
  ];
  for (const group of groups) equal(await counted(group, "strong"), 7);
});

scenario("a member is warned once if its settings could not form its group again", async (nodes) => {
  const warned = () => nodesThatLogged(nodes, /could not form group `counter` again.*`expect` is 1.*`formation`/);
  await nodes.online(["a"], { expect: 1 });
  await nodes.join(["b"], { expect: 1 }, { bootstrap });
  await nodes.join(["c"], { expect: 1, formation: "never" }, { bootstrap });
  await nodes.join(["d"], { leadership: "observer" }, { bootstrap, expect: 1 });
  await nodes.sleep(5_000);
  deepEqual(warned(), ["b"]);
  await nodes.sleep(10_000);
  deepEqual(warned(), ["b"]);
});

scenario("a restore with `from` forms its group next to several addresses", async (nodes) => {
  const [a] = (await nodes.join(["a"], { expect: 1 })) as [Counters];
  await a.execute({ add: 7 });
  const from: Uint8Array[] = [];
  for await (const bytes of a.export()) from.push(bytes);
  const network = await nodes.start("b", { bootstrap });
  equal(await counted(network.groups.join("copy", { machine: Counter, expect: 1, from }), "strong"), 7);
});
