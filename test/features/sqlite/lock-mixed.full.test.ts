// The writer lock in a group with members of 0.6.0.
import { test } from "node:test";
import type { Director } from "../../../src/sim/simulate.ts";
import type { Database } from "../../../src/sqlite/index.ts";
import { CURRENT, openDatabase, releaseOf } from "../../compat/builds/builds.ts";
import { simulate } from "../../support/simulate.ts";
import { checkYielding, ORDERS } from "./busy-thread.ts";

const release = await releaseOf("0.6.0");

test("a member whose thread is busy yields the lock to members of 0.6.0", () =>
  simulate(
    async (sim) => {
      (sim as Director).simulation.creatorOf = ({ name }) => (name === "ada" ? CURRENT : release).createNode;
      const nodes = [await sim.node("ada"), await sim.node("bob"), await sim.node("cyd")];
      const dbs = nodes.map(({ network }) => openDatabase(network, "shop", { expect: 3, migrations: [ORDERS] }));
      await Promise.all(dbs.map((db) => db.when.online()));
      await checkYielding(sim, dbs[0] as Database, dbs[1] as Database);
    },
    { seeds: 1 },
  ));
