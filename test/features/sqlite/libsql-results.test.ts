// The types, descriptions and statuses that libsql's clients rely on.
// biome-ignore-all lint/suspicious/noExplicitAny: replies are JSON
import { deepEqual, equal, match } from "node:assert/strict";
import { it } from "node:test";
import { type Database, type LibsqlOptions, libsqlOf } from "../../../src/sqlite/index.ts";
import { column, withDatabase } from "./kit.ts";
import { byRole } from "./member-kit.ts";
import { commandOf, Replica, rowsOf } from "./replica.ts";

const migrations = ["CREATE TABLE t (n UNIQUE)"];
const alone = { migrations, members: 1 };
const execute = (sql: string, ...args: object[]) => ({ type: "execute", stmt: { sql, args } });
const describe = (sql: string) => ({ type: "describe", sql });
const add = (n: number) => execute(`INSERT INTO t VALUES (${n})`);
const float = (value: number) => ({ type: "float", value });
const namesOf = ({ response, error }: any) => error?.message ?? response.result.cols.map(({ name }: any) => name);

function clientOf(db: Database, options?: LibsqlOptions) {
  const libsql = libsqlOf(db, options);
  const post = async (path: string, body: object): Promise<any> => {
    const response = await libsql.fetch(`${libsql.url}/${path}`, { method: "POST", body: JSON.stringify(body) });
    return { status: response.status, ...JSON.parse(await response.text()) };
  };
  return { post, send: (...requests: object[]) => post("v3/pipeline", { requests }) };
}

it("a whole float stays a float on all members, but only in libsql's protocol", () =>
  withDatabase({ migrations }, async ({ dbs }) => {
    const divide = "INSERT INTO t VALUES (9 / ?)";
    const { results } = await clientOf(dbs[0]).send(
      execute("SELECT 5 / ?", float(2)),
      execute(divide, float(2)),
      execute(divide, { type: "integer", value: "2" }),
      ...[execute("BEGIN"), execute(`${divide} RETURNING n`, float(4)), execute("COMMIT")],
    );
    deepEqual(results[0].response.result.rows, [[float(2.5)]]);
    await dbs[0].query(divide, [4]);
    await dbs[0].connect().query(divide, [5]);
    for (const db of dbs) deepEqual(await column(db, "SELECT n FROM t ORDER BY rowid"), [4.5, 4, 2.25, 2, 1]);
  }));

it("a command of version 2 ignores the flag for floats, as 0.6.0 does", () => {
  const statements = [{ sql: "SELECT 5 / ?", params: [2] }];
  const commands = [2, 3].map((version) => commandOf([], { version, statements, bindsFloats: true }));
  deepEqual(new Replica().apply(commands).map(rowsOf), [[[2]], [[2.5]]]);
});

it("`describe` sees its transaction, reports errors, and runs nothing", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const { send, post } = clientOf(db);
    const { baton } = await send(execute("BEGIN"), add(1), execute("ALTER TABLE t ADD m"));
    // This read undoes the transaction's statements in the thread.
    deepEqual(await column(db, "SELECT n FROM t"), []);
    const described = ["SELECT * FROM t", "SELECT x FROM t", "DELETE FROM t RETURNING m"].map(describe);
    const { results } = await post("v3/pipeline", { baton, requests: [...described, execute("COMMIT")] });
    deepEqual(results.map(namesOf), [["n", "m"], "no such column: x", ["m"], []]);
    deepEqual((await db.query("SELECT * FROM t")).rows, [{ n: 1, m: null }]);
  }));

it("a migration commits if each statement is described first, as Python's client does", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const statements = [
      ...["CREATE TABLE u (a)", "ALTER TABLE u ALTER COLUMN a TO a TEXT", "BEGIN", "PRAGMA database_list"],
      ...["CREATE TEMP TABLE v (b)", "SELECT * FROM v", "DROP TABLE v", "ALTER TABLE u ALTER COLUMN a TO a INT"],
      ...["SELECT * FROM sqlite_master", "PRAGMA table_list", "PRAGMA user_version = 2", "DROP TABLE t", "COMMIT"],
    ];
    const { results } = await clientOf(db).send(...statements.flatMap((sql) => [describe(sql), execute(sql)]));
    for (const sql of statements) {
      const [described, executed] = results.splice(0, 2);
      deepEqual([sql, namesOf(described), executed.type], [sql, namesOf(executed), "ok"]);
    }
  }));

it("`describe` keeps the earlier statements applied", () => {
  const { rehearsal } = new Replica(migrations[0]);
  const command = commandOf("INSERT INTO t VALUES (1)");
  rehearsal.run(command);
  for (const sql of ["DELETE FROM t", "SELECT x"]) {
    const { rowids } = rehearsal.run({ ...command, statements: [{ sql, params: [], isDescribed: true }] }, 1);
    deepEqual([rowids, rehearsal.hasApplied(command.seed, 1)], [undefined, true]);
  }
});

it("a connection's pragmas have their columns when described, run or batched", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const cases = {
      "PRAGMA foreign_keys": { foreign_keys: 1 },
      "PRAGMA foreign_keys = OFF": {},
      "PRAGMA journal_mode = DELETE": { journal_mode: "wal" },
      "PRAGMA busy_timeout = 50": { timeout: 50 },
      "PRAGMA synchronous": { synchronous: 2 },
      "PRAGMA synchronous = OFF": {},
    };
    for (const [sql, row] of Object.entries(cases)) {
      const { results } = await clientOf(db).send(describe(sql), execute(sql));
      const [batched] = await db.connect().batch([[sql]]);
      deepEqual([...results.map(namesOf), batched?.rows[0] ?? {}], [Object.keys(row), Object.keys(row), row]);
    }
  }));

it("Hrana 1 runs each request on a new connection, and an error has both codes", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const { post } = clientOf(db);
    equal((await post("v1/execute", add(1))).result.affected_row_count, 1);
    const { status, code, extended_code: extended } = await post("v1/execute", add(1));
    deepEqual([status, code, extended], [400, "SQLITE_CONSTRAINT", "SQLITE_CONSTRAINT_UNIQUE"]);
    const { result } = await post("v1/batch", { batch: { steps: [add(1), add(2), execute("BEGIN"), add(3)] } });
    deepEqual(result.step_errors.map(Boolean), [true, false, false, false]);
    match((await post("v1/batch", {})).message, /malformed/);
    await db.query("INSERT INTO t VALUES (4)", [], { timeoutMs: 500 });
    deepEqual(await column(db, "SELECT n FROM t"), [1, 2, 4]);
  }));

it("`transactionTimeoutMs` limits a transaction, after which `describe` fails too", () =>
  withDatabase(alone, async ({ sim, dbs: [db] }) => {
    const { send, post } = clientOf(db, { transactionTimeoutMs: 1_000 });
    const { baton } = await send(execute("BEGIN"));
    await sim.sleep(2_000);
    const { results } = await post("v3/pipeline", { baton, requests: [describe("SELECT 1")] });
    equal(results[0].error?.code, "SQLITE_BUSY");
  }));

it("a member without a quorum answers 503 to a new request, and runs none of it later", () =>
  withDatabase({ migrations }, async (cluster) => {
    const { 0: leader, 1: first, 2: second } = byRole(cluster);
    const { send, post } = clientOf(first.db);
    const { baton } = await send();
    for (const { node } of [leader, second]) node.pause();
    await cluster.sim.sleep(20_000);
    const replies = Promise.all([
      post("v3/pipeline", { baton, requests: [add(1)] }),
      send(execute("SELECT 1"), add(2), add(3)),
      send(execute("PRAGMA foreign_keys = OFF"), execute("BEGIN"), add(4), execute("COMMIT"), add(5)),
      send(describe("SELECT 1")),
      send({ type: "sequence", sql: add(6).stmt.sql }),
      post("v3/cursor", { batch: { steps: [add(7)] } }),
      post("v1/batch", { batch: { steps: [add(8)] } }),
      post("v1/execute", add(9)),
    ]);
    await cluster.sim.sleep(12_000);
    for (const { node } of [leader, second]) node.resume();
    const [continued, ...others] = await replies;
    equal(continued.status, 200);
    deepEqual(
      others.map(({ status, code }) => `${status} ${code}`),
      Array(7).fill("503 SQLITE_BUSY"),
    );
    await first.db.when.online();
    deepEqual(await column(first.db, "SELECT n FROM t"), []);
  }));

it("a request that may have written never gets 503", () =>
  withDatabase({ migrations }, async (cluster) => {
    const { 0: leader, 1: first, 2: second } = byRole(cluster);
    const { send, post } = clientOf(leader.db);
    await send(add(0));
    for (const { node } of [first, second]) node.pause();
    const [piped, single] = await Promise.all([send(add(1), execute("SELECT 1")), post("v1/execute", add(2))]);
    deepEqual([piped.status, single.status, single.code], [200, 500, "OUTCOME_UNKNOWN"]);
    deepEqual(
      piped.results.map(({ error }: any) => error.code),
      ["OUTCOME_UNKNOWN", "SQLITE_BUSY"],
    );
  }));
