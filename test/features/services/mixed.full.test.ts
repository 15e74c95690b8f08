// Services next to the real code of 0.3.0. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { it } from "node:test";
import { defineService } from "../../../src/index.ts";
import { CURRENT, releaseOf } from "../../compat/builds/builds.ts";
import { nodes, times, underSeeds } from "./kit.ts";

const release = await releaseOf("0.3.0");
const SERVICES = times(3, (at) => defineService<void, string>(`service-${at}`));

it("calls work in both directions through an upgrade and a rollback, and only new nodes share a connection", () =>
  underSeeds(async (sim) => {
    let buildOfBob = release;
    sim.creatorOf = ({ name }) => (name === "bob" ? buildOfBob : CURRENT).createNode;
    const [ada, bob] = await nodes(sim, "ada", "bob");
    for (const service of SERVICES) ada.network.services.serve(service, () => "ada");
    const ofAda = SERVICES.map((service) => ada.network.services.connect(service));
    for (const [connections, next] of [
      [3, CURRENT],
      [1, release],
      [3, release],
    ] as const) {
      await sim.sleep(10_000);
      const before = sim.wire.connectionCount;
      for (const service of SERVICES) bob.network.services.serve(service, () => "bob");
      const ofBob = SERVICES.map((service) => bob.network.services.connect(service));
      const calls = [
        ...ofAda.map((client) => client.call(undefined, { to: bob.peerId })),
        ...ofBob.map((client) => client.call(undefined, { to: ada.peerId })),
      ];
      deepEqual(await Promise.all(calls), ["bob", "bob", "bob", "ada", "ada", "ada"]);
      await sim.sleep(10_000);
      equal(sim.wire.connectionCount - before, 2 * connections);
      await bob.close();
      bob.exit();
      buildOfBob = next;
      await bob.restart();
    }
  }));
