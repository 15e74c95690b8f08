/** Real SQLite behind mosaik's API. It runs outside of the simulator. */
import type { Value } from "../../../../src/sqlite/index.ts";
import { drive } from "../drive.ts";
import { DISTURBED_TABLES, OBJECTS, ROWS, SCHEMA } from "../schema.ts";
import type { Observation, Session } from "../types.ts";
import { ReferenceConnection } from "./connection.ts";
import { ReferenceLibsql } from "./libsql.ts";
import { Runner } from "./runner.ts";
import { ReferenceScope } from "./scope.ts";
import { Sqlite } from "./sqlite.ts";

export interface Expectation {
  readonly session: Session;
  readonly observations: Observation[];
  readonly departures: ReadonlySet<string>;
  /** One query for the final schema and all rows, and its result. */
  readonly dump: { sql: string; rows: Value[][] };
}

export async function expectationOf(session: Session): Promise<Expectation> {
  const sqlite = new Sqlite(["PRAGMA foreign_keys = ON", DISTURBED_TABLES, ...SCHEMA, ...ROWS].join(";"));
  try {
    const runner = new Runner(sqlite);
    const connection = new ReferenceConnection(runner, session.isReadOnly);
    const observations = await drive(session, {
      db: new ReferenceScope(runner),
      libsql: new ReferenceLibsql(sqlite, connection),
      connect: () => connection,
      disturb: async (how) => connection.disturb(how),
      onScript: (text, statements) => connection.scripts.set(text, statements),
    });
    const sql = dumpQueryOf(sqlite);
    return { session, observations, departures: runner.departures, dump: { sql, rows: sqlite.run(sql).rows } };
  } finally {
    sqlite.close();
  }
}

function dumpQueryOf(sqlite: Sqlite): string {
  const tables = sqlite.run(`${OBJECTS} AND type = 'table'`).rows.map(([, name]) => {
    const values = sqlite.run(`PRAGMA table_info(${name})`).rows.map(([, column]) => `quote(${column})`);
    if (name === "notes") values.unshift("rowid");
    return `SELECT '${name}: ' || ${values.join(" || ',' || ")} FROM ${name}`;
  });
  const schema = `SELECT coalesce(sql, name) FROM (${OBJECTS})`;
  const version = "SELECT 'user_version: ' || user_version FROM pragma_user_version";
  return `${[...tables, schema, version].join(" UNION ALL ")} ORDER BY 1`;
}
