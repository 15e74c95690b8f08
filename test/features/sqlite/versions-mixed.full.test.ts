// A database whose members run a release and this version.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import type { Sim, SimNode } from "../../../src/sim/index.ts";
import type { Director } from "../../../src/sim/simulate.ts";
import { type Database, drizzleOf } from "../../../src/sqlite/index.ts";
import { CURRENT, openDatabase, releaseOf } from "../../compat/builds/builds.ts";
import { simulate } from "../../support/simulate.ts";
import { column } from "./kit.ts";

const release = await releaseOf("0.5.0");
const MINUTE_MS = 60_000;
const migrations = ["CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE RESTRICT)"];
const LARGE = `WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n)
  SELECT b, b, b, b FROM n, (SELECT zeroblob(16) AS b) LIMIT 70000 * (SELECT count(*) FROM p)`;

/** Starts nodes with a release, by default 0.5.0, which `upgrade` restarts with this version. */
async function oldCluster(sim: Sim, names: readonly string[], old = release) {
  const upgraded = new Set<string>();
  (sim as Director).simulation.creatorOf = ({ name }) => (upgraded.has(name) ? CURRENT : old).createNode;
  const open = ({ network }: SimNode): Database =>
    openDatabase(network, "shop", { expect: names.length, migrations } as never);
  const nodes: SimNode[] = [];
  for (const name of names) nodes.push(await sim.node(name));
  const dbs = nodes.map(open) as [Database, Database, Database];
  await Promise.all(dbs.map((db) => db.when.online()));
  const upgrade = async (at: number): Promise<void> => {
    const node = nodes[at] as SimNode;
    upgraded.add(node.name);
    node.crash();
    await node.restart();
    dbs[at] = open(node);
    await dbs[at].when.online();
  };
  return { dbs, upgrade };
}

test("version 2 is sent only after the agreement, and a transaction commits under the version that rehearsed it", () =>
  simulate(
    async (sim) => {
      const { dbs, upgrade } = await oldCluster(sim, ["ada", "bob", "cyd"]);
      const reasonOf = (db: Database): Promise<string> =>
        db.query("DELETE FROM p").catch((error) => error.details.reason);
      await upgrade(0);
      await drizzleOf(drizzle, dbs[0]).transaction(async (tx) => {
        const { lastInsertRowid } = await tx.run("INSERT INTO p VALUES (NULL)");
        await dbs[0].query("SELECT * FROM c");
        await dbs[0].query("INSERT INTO c VALUES (?)", [lastInsertRowid]);
      });
      const large = dbs[0].transaction(async () => Promise.all([dbs[0].query("DELETE FROM c"), dbs[0].query(LARGE)]));
      await rejects(large, { details: { reason: "too-large" } });
      await sim.sleep(11 * MINUTE_MS);
      equal(await reasonOf(dbs[0]), "constraint");
      for (const db of dbs) deepEqual(await column(db, "SELECT p FROM c"), [1]);

      for (const at of [1, 2]) await upgrade(at);
      let runs = 0;
      const spanning = dbs[0].transaction(
        async () => {
          runs++;
          await dbs[0].query("SELECT * FROM c WHERE p = 2");
          await sim.sleep(11 * MINUTE_MS);
          await dbs[0].query("INSERT INTO p VALUES (2)");
        },
        { timeoutMs: 12 * MINUTE_MS },
      );
      await sim.sleep(10.5 * MINUTE_MS);
      equal(await reasonOf(dbs[1]), "foreign-key");
      await spanning;
      deepEqual([runs, await column(dbs[2], "SELECT id FROM p")], [1, [1, 2]]);
    },
    { seeds: 1 },
  ));

test("next to 0.5.0, a connection takes no lock, its conflict is `SQLITE_BUSY`, and foreign keys stay on", () =>
  simulate(
    async (sim) => {
      const { dbs, upgrade } = await oldCluster(sim, ["ada", "bob", "cyd"]);
      await upgrade(0);
      const connection = dbs[0].connect();
      await connection.exec("BEGIN; INSERT INTO p VALUES (1); SELECT count(*) FROM p");
      await dbs[1].query("INSERT INTO p VALUES (2)", [], { timeoutMs: 500 });
      await rejects(connection.query("COMMIT"), { details: { reason: "conflict", sqliteCode: "SQLITE_BUSY" } });
      await connection.exec("ROLLBACK; BEGIN; INSERT INTO p VALUES (3); COMMIT");
      await rejects(connection.query("DROP TABLE c"), /can drop tables once/);
      await rejects(connection.exec("BEGIN; drop /* a rebuild */ table c"), /can drop tables once/);
      await connection.query("ROLLBACK");
      await rejects(connection.exec("PRAGMA foreign_keys = OFF; BEGIN; DELETE FROM p; COMMIT"), /foreign keys/);
      for (const db of dbs) deepEqual(await column(db, "SELECT id FROM p"), [2, 3]);
    },
    { seeds: 1 },
  ));

test("upgrading frees a group that a result without a digest has stopped", () =>
  simulate(
    async (sim) => {
      const { dbs, upgrade } = await oldCluster(sim, ["ada"]);
      const [db] = dbs;
      let resolve = (): void => {};
      const hasRead = new Promise<void>((done) => {
        resolve = done;
      });
      const inserted = hasRead.then(() => db.query("INSERT INTO p VALUES (1)"));
      const work = async (): Promise<void> => {
        await db.query(LARGE);
        await db.query("INSERT INTO c VALUES (NULL)");
        resolve();
        await inserted;
      };
      await rejects(db.transaction(work, { timeoutMs: 700 }), { code: "outcome-unknown" });
      await rejects(db.query("INSERT INTO p VALUES (9)"), { code: "storage-full" });
      await upgrade(0);
      await dbs[0].query("INSERT INTO p VALUES (2)");
      deepEqual([await column(dbs[0], "SELECT id FROM p"), await column(dbs[0], "SELECT p FROM c")], [[1, 2], []]);
    },
    { seeds: 1 },
  ));

test("next to 0.6.0, a write has at most 1 MiB until the group agrees on version 3", async () => {
  const old = await releaseOf("0.6.0");
  const run = async (sim: Sim): Promise<void> => {
    const { dbs, upgrade } = await oldCluster(sim, ["ada", "bob", "cyd"], old);
    const write = (bytes: number) => dbs[0].query("INSERT INTO p VALUES (length(?))", [new Uint8Array(bytes)]);
    const tooLarge = { code: "too-large", message: /1 MiB of SQL and parameters until all members have run 0\.7\.0/ };
    await upgrade(0);
    await write(1_048_450);
    await rejects(write(1_100_000), tooLarge);
    deepEqual(await column(dbs[1], "SELECT id FROM p"), [1_048_450]);
    for (const at of [1, 2]) await upgrade(at);
    await rejects(
      dbs[0].transaction(() => write(1_100_000)),
      tooLarge,
    );
    await sim.sleep(11 * MINUTE_MS);
    await write(1_100_000);
    for (const db of dbs) deepEqual(await column(db, "SELECT id FROM p"), [1_048_450, 1_100_000]);
  };
  await simulate(run, { seeds: 1 });
});
