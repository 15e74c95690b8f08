// Counts the work of a migration that grows with the schema.
import { deepEqual, equal } from "node:assert/strict";
import { it } from "node:test";
import { Replica, reasonOf } from "./replica.ts";

const TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, n)";

it("a migration starts with the schema that the engine has just loaded, and its indexes need no comparison of schemas", (t) => {
  const replica = new Replica(TABLE);
  const { mock } = t.mock.method(replica.db, "own");
  equal(reasonOf(replica.run("CREATE INDEX a ON t (n); CREATE INDEX b ON t (n, id)", { migration: 2 })), "ok");
  const statements = mock.calls.map((call) => call.arguments[0]);
  const untilCommit = statements.slice(0, statements.indexOf("COMMIT"));
  const count = (pattern: RegExp): number => untilCommit.filter((sql) => pattern.test(sql)).length;
  deepEqual([count(/writable_schema=RESET/), count(/rootpage > 0|!_mosaik/)], [1, 0]);
});

it("reserved names are still rejected in statements that create an index", () => {
  const replica = new Replica(TABLE);
  for (const sql of [
    "CREATE INDEX _MOSAIK_n ON t (n)",
    "CREATE INDEX a ON _mosaik_migrations (digest)",
    "CREATE TABLE u (n UNIQUE REFERENCES _mosaik_migrations)",
  ])
    equal(reasonOf(replica.run(sql, { migration: 2 })), "not-allowed", sql);
});
