// 0.6.0 serves no backup over the network. 0.7.0 reports no revision.
import { equal, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import type { Director } from "../../../src/sim/simulate.ts";
import { CURRENT, releaseOf } from "../../compat/builds/builds.ts";
import { bytesOf, SECRET, withClients } from "./backup-client.ts";

const release = await releaseOf("0.6.0");

it("a backup names a member of 0.6.0 as too old, and uses a newer member if there is one", () =>
  withClients(async (sim, connect) => {
    (sim as Director).simulation.creatorOf = ({ name }) => (name === "ada" ? release : CURRENT).createNode;
    const start = async (nodeName: string, expect: number) => {
      const { network } = await sim.node(nodeName, { nodeName, secret: SECRET });
      await network.collections.join("carts", { expect }).when.online();
    };
    await start("ada", 1);
    await rejects((await connect()).choose(), /ada runs a version before 0\.7\.0/);
    await start("bob", 2);
    const { name, backup } = await (await connect()).choose();
    equal(name, "bob");
    ok((await bytesOf(backup.read("carts"))).length > 0);
  }));

it("a continuous backup gets no revision from a member of 0.7.0, and can still read it", async () => {
  const { createNode } = await releaseOf("0.7.0");
  await withClients(async (sim, connect) => {
    (sim as Director).simulation.creatorOf = () => createNode;
    const { network } = await sim.node("ada", { nodeName: "ada", secret: SECRET });
    await network.collections.join("carts", { expect: 1 }).when.online();
    const { backup } = await (await connect()).choose();
    equal(await backup.readRevision("carts", 60_000), undefined);
    ok((await bytesOf(backup.read("carts"))).length > 0);
  });
});
