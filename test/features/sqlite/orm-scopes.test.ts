// What the drivers for Knex and TypeORM rely on. The real libraries run in `sql-drivers.tools.ts`.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import { DriverHost } from "../../../src/sqlite/handle/driver-support.ts";
import { column, withDatabase } from "./kit.ts";

const OPTIONS = { migrations: ["CREATE TABLE log (id INTEGER PRIMARY KEY)"] };
const INSERT = "INSERT INTO log DEFAULT VALUES";

for (const [name, method] of [
  ["transaction", "runScoped"],
  ["migration", "runMigrator"],
] as const) {
  it(`a ${name} keeps the lock for five idle seconds while a write from its callback waits`, () =>
    withDatabase(OPTIONS, async ({ sim, dbs: [ada, bob] }) => {
      const host = new DriverHost(ada);
      await host[method](async () => {
        const connection = host.connect();
        await connection.query("BEGIN");
        await connection.query("SELECT count(*) FROM log");
        const writes = [ada, bob].map((db) => db.query(INSERT, [], { timeoutMs: 20_000 }));
        for (const _ of [1, 2]) {
          ok(!(await Promise.race([...writes, sim.sleep(4_500)])), "a write has overtaken the lock's holder");
          await connection.query(INSERT);
        }
        await connection.query("COMMIT");
        await Promise.all(writes);
      });
      deepEqual(await column(ada, "SELECT count(*) FROM log"), [4]);
    }));

  it(`a ${name} that awaits such a write then gives the lock up, and a conflict names the cause`, () =>
    withDatabase(OPTIONS, async ({ sim, dbs: [ada, bob] }) => {
      const host = new DriverHost(ada);
      await host[method](async () => {
        const connection = host.connect();
        await connection.query("BEGIN");
        await connection.query("INSERT INTO log SELECT count(*) + 1 FROM log");
        const writes = Promise.all([ada.query(INSERT), bob.query(INSERT)]);
        ok(await Promise.race([writes, sim.sleep(6_500)]), "the writes still wait");
        await rejects(connection.query("COMMIT"), /database is locked.*call outside of the transaction/);
      });
    }));
}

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
