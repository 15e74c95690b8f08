// The problems between nodes as their users meet them. Each has a message, and ends once its advice is followed.
import { deepEqual, ok } from "node:assert/strict";
import { hashBytes } from "../../../../src/identity/index.ts";
import { defineService, defineStream } from "../../../../src/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

const SEEDS = [1];
const secret = "the secret of this network";

scenario(
  "`refused` is resolved once the secrets match, and `no-bootstrap` once a node starts at that address",
  async (nodes) => {
    // No node has the third address until cyd starts.
    await nodes.start("ada", { secret, bootstrap: "10.0.0.3:7000" });
    const identitySeed = hashBytes("eve keeps her key");
    const eve = await nodes.start("eve", { secret: "what eve believes it is", identitySeed });
    await expectProblem(
      nodes,
      "eve",
      "refused",
      /the node at 10\.0\.0\.1:7000 rejected this node because its `secret` differs: use the same value on both/,
    );
    await expectProblem(
      nodes,
      "ada",
      "refused",
      /a node connecting from 10\.0\.0\.2 was rejected because its `secret` differs: use the same value on both/,
    );
    await expectProblem(
      nodes,
      "ada",
      "no-bootstrap",
      /^bootstrap address 10\.0\.0\.3:7000 cannot be reached .*: start a node there, or fix/,
    );
    await expectProblem(
      nodes,
      "eve",
      "no-bootstrap",
      /^the node at bootstrap address \S+ has a different `secret`: use the same/,
    );
    await eve.close();
    await nodes.start("eve", { secret, identitySeed });
    await expectResolved(nodes, "ada", "refused");
    await nodes.start("cyd", { secret });
    await expectResolved(nodes, "ada", "no-bootstrap", 60_000);
    for (const name of ["ada", "eve", "cyd"]) deepEqual(nodes.network(name).status().problems, []);
  },
  SEEDS,
);

scenario(
  "no-bootstrap ends once the node at that address is back and has dialed in",
  async (nodes) => {
    const bob = { identitySeed: hashBytes("bob keeps his key"), bootstrap: "10.0.0.1:7000" };
    await nodes.start("ada", { bootstrap: "10.0.0.2:7000" });
    await nodes.start("bob", bob);
    await nodes.start("cyd", { bootstrap: "10.0.0.1:7000" });
    await nodes.sleep(15_000);
    nodes.kill("bob");
    await nodes.sleep(60_000);
    await expectProblem(nodes, "ada", "no-bootstrap", /10\.0\.0\.2:7000 cannot be reached/);
    await nodes.start("bob", bob);
    await expectResolved(nodes, "ada", "no-bootstrap", 2_000);
  },
  SEEDS,
);

scenario(
  "clock names the node whose clock is wrong, and ends once both have the same time",
  async (nodes) => {
    await nodes.start("ada");
    nodes.world.env("bob");
    nodes.world.node("bob").jumpWallClock(600_000);
    await nodes.start("bob");
    await expectProblem(
      nodes,
      "ada",
      "clock",
      /^the clock of the node at 10\.0\.0\.2 is 600 s ahead of ours.*: synchronize both clocks with NTP$/,
    );
    await expectProblem(nodes, "bob", "clock", /^the clock of the node at 10\.0\.0\.1 is 600 s behind ours/);
    nodes.world.node("bob").jumpWallClock(-600_000);
    await expectResolved(nodes, "bob", "clock", 120_000);
    await expectResolved(nodes, "ada", "clock", 120_000);
  },
  SEEDS,
);

for (const aheadS of [60, 75, 90]) {
  scenario(
    `both nodes keep reporting a clock that stays ${aheadS} s ahead`,
    async (nodes) => {
      await nodes.start("ada");
      nodes.world.env("bob");
      nodes.world.node("bob").jumpWallClock(aheadS * 1_000);
      await nodes.start("bob");
      await expectProblem(nodes, "ada", "clock", /ahead of ours/);
      await expectProblem(nodes, "bob", "clock", /behind ours/);
      for (let s = 0; s < 300; s++) {
        await nodes.sleep(1_000);
        for (const name of ["ada", "bob"]) {
          const codes = nodes
            .network(name)
            .status()
            .problems.map(({ code }) => code);
          ok(codes.includes("clock"), `${name} has ${codes} after ${s} s`);
        }
      }
    },
    SEEDS,
  );
}

scenario(
  "duplicate-identity is reported on both nodes, and is resolved once one of them gets a different key",
  async (nodes) => {
    const identitySeed = hashBytes("a copied folder");
    await nodes.start("ada");
    await nodes.start("bob", { identitySeed });
    await nodes.sleep(1_000);
    const copy = await nodes.start("cyd", { identitySeed });
    for (const name of ["bob", "cyd"]) {
      await expectProblem(
        nodes,
        name,
        "duplicate-identity",
        /another node.* uses our key.*; give each node a separate `identity` or `dataDir`/,
      );
    }
    await copy.close();
    await nodes.start("cyd");
    await expectResolved(nodes, "bob", "duplicate-identity", 400_000);
  },
  SEEDS,
);

scenario(
  "`unreachable` is reported on both sides, and is resolved once the peer advertises a working address",
  async (nodes) => {
    const Ticks = defineStream("ticks");
    const identitySeed = hashBytes("ada keeps her key");
    const wrong = { identitySeed, advertise: "10.9.9.9:7000" };
    await nodes.start("bob");
    const ada = await nodes.start("ada", wrong);
    ada.streams.produce(Ticks);
    nodes.network("bob").streams.consume(Ticks);
    await expectProblem(
      nodes,
      "bob",
      "unreachable",
      /^peer .* is in the network but does not answer at 10\.9\.9\.9:7000; .* set its `advertise` option/,
    );
    await expectProblem(
      nodes,
      "ada",
      "unreachable",
      /^no neighbour can reach this node at 10\.9\.9\.9:7000; set `advertise` on this node/,
    );
    await ada.close();
    const again = await nodes.start("ada", { identitySeed });
    again.streams.produce(Ticks);
    await expectResolved(nodes, "bob", "unreachable");
    await nodes.sleep(30_000);
    for (const name of ["ada", "bob"]) deepEqual(nodes.network(name).status().problems, []);
  },
  SEEDS,
);

scenario(
  "a new node does not report `unreachable` for a dead peer that it knows only from gossip",
  async (nodes) => {
    for (const name of ["ada", "bob"]) await nodes.start(name);
    await nodes.network("ada").discovery.when.found({ minimumOf: 1 });
    const { peerId: dead } = nodes.network("bob");
    nodes.kill("bob");
    // Its successor has the same address and an empty disk. It comes after ada has told of its loss, and before ada has given the dead peer up.
    await nodes.sleep(6_000);
    const bob = await nodes.start("bob");
    await bob.discovery.when.found({ where: ({ id }) => id === dead });
    for (let seconds = 0; seconds < 120; seconds += 5) {
      await nodes.sleep(5_000);
      deepEqual(bob.status().problems, []);
    }
  },
  SEEDS,
);

scenario(
  "no-bootstrap names `listen` if the node listens on a random port",
  async (nodes) => {
    await nodes.start("ada", { listen: "10.0.0.1:0", bootstrap: "10.0.0.1:7000, 10.0.0.2:7000" });
    await expectProblem(nodes, "ada", "no-bootstrap", /listens on a random port: if this node is .*, set `listen`/);
  },
  SEEDS,
);

scenario(
  "handler-stuck names the service, and ends when the handler returns",
  async (nodes) => {
    const { services } = await nodes.start("ada");
    const Report = defineService<void>("report");
    let finish = (): void => {};
    services.serve(
      Report,
      () =>
        new Promise((resolve) => {
          finish = resolve;
        }),
    );
    services
      .connect(Report)
      .call(undefined, { timeoutMs: 100 })
      .catch(() => {});
    await expectProblem(
      nodes,
      "ada",
      "handler-stuck",
      /service `report` are still running 10 seconds after .* pass `call.signal`/,
    );
    finish();
    await expectResolved(nodes, "ada", "handler-stuck");
  },
  SEEDS,
);

scenario("a node that has just become ready reports none of the problems of its startup", async (nodes) => {
  const reports = [];
  for (const name of ["ada", "bob", "cyd"]) {
    const network = await nodes.start(name, { bootstrap: ["10.0.0.1:7000", "10.0.0.2:7000", "10.0.0.3:7000"] });
    network.groups.join("shop", { expect: 3 });
    reports.push(network.when.ready().then(() => network.status().problems));
    await nodes.sleep(7_300);
  }
  deepEqual(await Promise.all(reports), [[], [], []]);
});
