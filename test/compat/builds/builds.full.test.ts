// It needs the git history.
import { deepEqual, notEqual } from "node:assert/strict";
import { test } from "node:test";
import type { Director } from "../../../src/sim/simulate.ts";
import { simulate } from "../../support/simulate.ts";
import { CURRENT, latestRelease, openDatabase } from "./builds.ts";

const release = await latestRelease();

test("a node of a release opens a database with its own code, and shares it with today's nodes", () =>
  simulate(
    async (sim) => {
      (sim as Director).simulation.creatorOf = ({ name }) => (name === "old" ? release : CURRENT).createNode;
      const open = async (name: string) =>
        openDatabase((await sim.node(name)).network, "shop", { expect: 2, migrations: ["CREATE TABLE t (n)"] });
      const dbs = [await open("old"), await open("new")] as const;
      notEqual(dbs[0].constructor, dbs[1].constructor);
      for (const [n, db] of dbs.entries()) await db.query("INSERT INTO t VALUES (?)", [n]);
      for (const db of dbs) deepEqual((await db.query("SELECT n FROM t")).rows, [{ n: 0 }, { n: 1 }]);
    },
    { seeds: 1 },
  ));
