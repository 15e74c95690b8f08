// No group begins beside a member that may serve it, whatever rule or secret keeps the two apart.
import { deepEqual, equal } from "node:assert/strict";
import type { Network, Peer } from "../../../../src/index.ts";
import { Counter, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { ALL, idOf, inspected, member, retag } from "../../../support/groups/roles-kit.ts";

const [OLD, NEXT] = ["the old secret of this group", "the next secret of this group"];

/** `old` serves the group, and refuses `bob`, who refuses it too. `cyd` does not see `old`, and offers `bob` a genesis. */
async function offerGenesis(nodes: Nodes) {
  await (await member(nodes, "old", ["old"], { expect: 1, require: { tags: "old" } })).execute({ add: 7 });
  const options = { expect: 2, require: { tags: "new" } };
  const bob = await member(nodes, "bob", ["new"], options);
  await nodes.sleep(1_000);
  const oldId = idOf(nodes, "old");
  const blind = { bootstrap: "10.0.0.2:7000", require: { where: (peer: Peer) => peer.id !== oldId } };
  await member(nodes, "cyd", ["new"], options, blind);
  await nodes.sleep(30_000);
  return bob;
}

scenario("a node accepts no genesis while it sees a rejected member that the proposer does not see", async (nodes) => {
  await offerGenesis(nodes);
  equal(inspected(nodes, "bob").incarnation, undefined);
});

scenario("a node accepts no genesis when it admits a member that still refuses it", async (nodes) => {
  await offerGenesis(nodes);
  retag(nodes, "old", ["old", "new"]);
  await nodes.sleep(30_000);
  equal(inspected(nodes, "bob").incarnation, undefined);
});

scenario("a node that holds a genesis follows the serving member once they admit each other", async (nodes) => {
  const bob = await offerGenesis(nodes);
  for (const name of ["bob", "old"]) retag(nodes, name, ["old", "new"]);
  equal((await nodes.within(30_000, bob.execute({ add: 100 }))).result, 107);
});

/** `ada` serves the group, and proves the next secret before the old one. All messages take this much longer from now on. */
async function serveInRotation(nodes: Nodes, slownessMs: number): Promise<void> {
  await (await member(nodes, "ada", [], { expect: 1, require: undefined, secret: [NEXT, OLD] })).execute({ add: 7 });
  nodes.slownessUs = slownessMs * 1_000;
}

scenario(
  "new nodes form no group between the two proofs of a rejected member that is rotating its secret",
  async (nodes) => {
    await serveInRotation(nodes, 300);
    for (const name of ["bob", "cyd"]) await member(nodes, name, ALL, { expect: 2, secret: OLD });
    await nodes.sleep(30_000);
    deepEqual([inspected(nodes, "bob").incarnation, inspected(nodes, "cyd").incarnation], [undefined, undefined]);
  },
  [1, 2, 3, 4],
);

scenario(
  "a single initial member with the old secret waits for a distant member whose first proof and dial have crossed its own",
  async (nodes) => {
    await serveInRotation(nodes, 600);
    const bob = await member(nodes, "bob", [], { expect: 1, require: undefined, secret: OLD });
    await nodes.within(60_000, bob.when.online());
    equal(inspected(nodes, "bob").incarnation, inspected(nodes, "ada").incarnation);
  },
  [1, 2, 3, 4],
);

scenario("a deploy that adds a rule and a secret in one step forms no second group", async (nodes) => {
  await (await member(nodes, "ada", [], { expect: 1, require: undefined })).execute({ add: 7 });
  await member(nodes, "bob", ALL, { expect: 1, secret: OLD });
  await nodes.sleep(30_000);
  equal(inspected(nodes, "bob").incarnation, undefined);
});

scenario("initial members that admit a serving member at the same moment follow it", async (nodes) => {
  await (await member(nodes, "old", [], { expect: 1, require: undefined })).execute({ add: 7 });
  let isAdmitted = false;
  const options = { expect: 2, require: { where: (peer: Peer) => isAdmitted || peer.id !== idOf(nodes, "old") } };
  // `old` cannot say hello, so nothing shows that it serves the group.
  const [bob, cyd] = [await nodes.start("bob"), await nodes.start("cyd")];
  await nodes.sleep(1_000);
  nodes.cut(["old"], ["bob", "cyd"]);
  const join = (network: Network) => network.groups.join("counter", { ...options, machine: Counter });
  const [ofBob, ofCyd] = [join(bob), join(cyd)];
  await nodes.sleep(1_000);
  isAdmitted = true;
  await Promise.all([ofBob.update({}), ofCyd.update({})]);
  await nodes.sleep(1_000);
  nodes.heal();
  equal((await nodes.within(30_000, ofBob.execute({ add: 100 }))).result, 107);
});

for (const laterMs of [200, 2_000]) {
  scenario(
    `initial members with a rule form one group despite a dead member, if half of them start ${laterMs} ms later`,
    async (nodes) => {
      const names = ["ada", "bob", "cyd", "dan"];
      const options = { expect: 2, require: { tags: "in" } };
      for (const name of names) await nodes.start(name, { tags: ALL });
      await member(nodes, "dead", ALL, options);
      await nodes.sleep(1_000);
      nodes.kill("dead", { silent: true });
      // The nodes that come later have the lower ids, and so choose each other.
      names.sort((a, b) => (idOf(nodes, a) < idOf(nodes, b) ? 1 : -1));
      const join = (name: string) => nodes.network(name).groups.join("counter", { ...options, machine: Counter });
      const groups = names.slice(0, 2).map(join);
      nodes.slownessUs = 20_000;
      await nodes.sleep(laterMs);
      groups.push(...names.slice(2).map(join));
      const results = await Promise.all(groups.map(async (group) => (await group.execute({ add: 1 })).result));
      deepEqual(results.sort(), [1, 2, 3, 4]);
    },
    [1, 2, 3, 4],
  );
}

scenario(
  "a single initial member waits for a serving member whose own dial hangs",
  async (nodes) => {
    await (await member(nodes, "ada", [], { expect: 1, require: undefined })).execute({ add: 7 });
    await nodes.start("hole");
    nodes.kill("hole", { silent: true });
    const unreachable = { bootstrap: "10.0.0.1:7000", advertise: "10.0.0.2:7000" };
    const bob = await member(nodes, "bob", [], { expect: 1, require: undefined }, unreachable);
    await nodes.within(120_000, bob.when.online());
    equal((await bob.execute({ add: 100 })).result, 107);
  },
  [1, 2, 3, 4],
);

scenario("a stray node with a different rule stops delaying formation when it closes", async (nodes) => {
  await member(nodes, "stray", ["other"], { require: { tags: "other" } });
  const groups = await nodes.join(["ada", "bob"], { expect: 3 });
  await nodes.sleep(1_000);
  groups.push(...(await nodes.join(["cyd"], { expect: 3 })));
  await nodes.sleep(3_000);
  equal(inspected(nodes, "ada").incarnation, undefined);
  await nodes.network("stray").close();
  await nodes.within(5_000, Promise.all(groups.map((group) => group.when.online())));
});
