// What the drivers for Knex and TypeORM rely on. The real libraries run in `sql-drivers.tools.ts`.
import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { DriverHost } from "../../../src/sqlite/handle/driver-support.ts";
import { column, withDatabase } from "./kit.ts";

const OPTIONS = { migrations: ["CREATE TABLE log (id INTEGER PRIMARY KEY)"] };
const INSERT = "INSERT INTO log DEFAULT VALUES";

it("a write outside of its surrounding transaction delays other members only briefly", () =>
  withDatabase(OPTIONS, async ({ sim, dbs: [ada, bob] }) => {
    const host = new DriverHost(ada);
    await host.runScoped(async () => {
      const connection = host.connect();
      await connection.query("BEGIN");
      const writes = Promise.all([ada.query(INSERT), bob.query(INSERT)]);
      ok(await Promise.race([writes, sim.sleep(2_000)]), "the writes still wait");
      await connection.query("COMMIT");
    });
  }));

it("a migrator keeps the lock during a pause, and those of other members outlast it", () =>
  withDatabase({ ...OPTIONS, timeoutMs: 3_000 }, async ({ sim, dbs }) => {
    let runs = 0;
    const migrate = async (host: DriverHost): Promise<void> => {
      const connection = host.connect();
      await connection.query("BEGIN");
      if ((await connection.query("SELECT id FROM log")).rows.length === 0) {
        equal(++runs, 1);
        await sim.sleep(6_000);
        await connection.query(INSERT);
      }
      await connection.query("COMMIT");
    };
    const hosts = dbs.map((db) => new DriverHost(db));
    await Promise.all(hosts.map((host) => host.runMigrator(() => migrate(host))));
    deepEqual(await column(dbs[0], "SELECT id FROM log"), [1]);
  }));

it("a connection reports the inserted id 0, and keeps its last id across other writes", () =>
  withDatabase({ ...OPTIONS, members: 1 }, async ({ dbs: [db] }) => {
    const connection = db.connect();
    const ids: unknown[] = [];
    for (const sql of ["INSERT INTO log VALUES (7)", "DELETE FROM log", "INSERT INTO log VALUES (0)"])
      ids.push((await connection.query(sql)).lastInsertRowid);
    deepEqual(ids, [7, 7, 0]);
  }));
