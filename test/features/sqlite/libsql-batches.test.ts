import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { SQL_ENDPOINT, type SqlEndpoint } from "../../../src/operate/index.ts";
import { type Libsql, libsqlOf } from "../../../src/sqlite/index.ts";
import { column, withDatabase } from "./kit.ts";

const alone = { migrations: ["CREATE TABLE orders (id INTEGER PRIMARY KEY)"], members: 1 };
const NUMBERS = Array.from({ length: 1_001 }, (_, at) => at);
const READS = NUMBERS.map((number) => `SELECT ${number}`);

interface BatchResult {
  readonly step_results: ({ rows: { value: string }[][] } | null)[];
  readonly step_errors: ({ code: string } | null)[];
}

/** Sends what `batch(statements, mode)` of libsql's client sends. */
async function batch(libsql: Libsql, begin: string, statements: readonly string[]) {
  const steps: object[] = [begin, ...statements, "COMMIT"].map((sql, at) => ({
    stmt: { sql },
    condition: at === 0 ? null : { type: "ok", step: at - 1 },
  }));
  steps.push({ stmt: { sql: "ROLLBACK" }, condition: { type: "not", cond: { type: "ok", step: steps.length - 1 } } });
  const body = JSON.stringify({ requests: [{ type: "batch", batch: { steps } }, { type: "close" }] });
  // `fetch` would use Node's `Request`, which the simulator reports as a leak.
  const endpoint: SqlEndpoint = Reflect.get(libsql, SQL_ENDPOINT);
  const { text } = await endpoint.serve({ path: "pipeline", body, caller: "", isReadOnly: false });
  const { results } = JSON.parse(text) as { results: [{ response: { result: BatchResult } }] };
  const { step_results: outcomes, step_errors: errors } = results[0].response.result;
  return {
    values: outcomes.slice(1, -2).map((one) => Number(one?.rows[0]?.[0]?.value)),
    errors: errors.flatMap((error, step) => (error === null ? [] : [[step, error.code]])),
  };
}

describe("a read-only batch of libsql's client", () => {
  for (const [begin, readOnly] of [
    ["BEGIN TRANSACTION READONLY", false],
    ["BEGIN DEFERRED", true],
  ] as const) {
    it(`may have more than 1,000 statements, and cannot write, after ${begin}`, () =>
      withDatabase(alone, async ({ dbs: [db] }) => {
        const libsql = libsqlOf(db, { readOnly });
        await db.query("INSERT INTO orders VALUES (1)");
        const { position } = db.group;
        deepEqual(await batch(libsql, begin, READS), { values: NUMBERS, errors: [] });
        deepEqual((await batch(libsql, begin, ["SELECT 1", "DELETE FROM orders"])).errors, [[2, "SQLITE_READONLY"]]);
        deepEqual(await column(db, "SELECT id FROM orders"), [1]);
        equal(db.group.position, position);
      }));
  }

  it("may also have that many inside a connection's transaction", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const connection = db.connect({ readOnly: true });
      await connection.batch([["SELECT 1"]]);
      await connection.query("BEGIN");
      equal((await connection.batch(READS.map((sql) => [sql]))).length, READS.length);
      await connection.close();
    }));
});
