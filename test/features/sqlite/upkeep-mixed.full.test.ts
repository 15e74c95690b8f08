// This version skips upkeep statements next to members of 0.7.0, which reject them.
import { deepEqual, rejects } from "node:assert/strict";
import { test } from "node:test";
import type { Director } from "../../../src/sim/simulate.ts";
import { CURRENT, openDatabase, releaseOf } from "../../compat/builds/builds.ts";
import { simulate } from "../../support/simulate.ts";
import { column, foreignCopyOf } from "./kit.ts";

const release = await releaseOf("0.7.0");
const TABLE = "CREATE TABLE t (a); CREATE INDEX by_a ON t (a)";
const migrations = [TABLE, "VACUUM; INSERT INTO t VALUES (1); PRAGMA incremental_vacuum; ANALYZE"];

test("members of 0.7.0 get the same rows and statistics, and each version accepts the other's baseline", () =>
  simulate(
    async (sim) => {
      (sim as Director).simulation.creatorOf = ({ name }) => (name === "ada" ? CURRENT : release).createNode;
      const [ada, bob, cyd] = [await sim.node("ada"), await sim.node("bob"), await sim.node("cyd")];
      const olds = [bob, cyd].map(({ network }) => openDatabase(network, "shop", { expect: 3, migrations: [TABLE] }));
      const db = openDatabase(ada.network, "shop", { expect: 3, migrations });
      await Promise.all([db, ...olds].map((one) => one.when.online()));
      const connection = db.connect();
      await connection.batch([["VACUUM"], ["INSERT INTO t VALUES (2)"], ["ANALYZE"]]);
      await rejects(connection.exec('BEGIN; ANALYZE; INSERT INTO t VALUES (3); SELECT "typo"'), /import that file/);
      await connection.query("COMMIT");
      for (const one of [db, ...olds]) {
        deepEqual(await column(one, "SELECT a FROM t"), [1, 2, 3]);
        deepEqual(await column(one, "SELECT stat FROM sqlite_stat1"), ["1 1"]);
      }

      const from = await foreignCopyOf(db);
      for (const [first, second] of [
        [ada, bob],
        [bob, ada],
      ] as const) {
        const name = `imported-by-${first.name}`;
        await openDatabase(first.network, name, { expect: 1, migrations, baseline: 2, from }).when.online();
        const joined = openDatabase(second.network, name, { expect: 3, migrations, baseline: 2 });
        await joined.when.online();
        deepEqual(await column(joined, "SELECT a FROM t"), [1, 2, 3]);
      }
      const rolledBack = openDatabase(cyd.network, "shop", { expect: 3, migrations });
      await rejects(rolledBack.when.online(), /migration 2 differs/);
    },
    { seeds: 1 },
  ));
