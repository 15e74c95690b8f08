import { deepEqual, equal, match, ok } from "node:assert/strict";
import { it } from "node:test";
import { SeededRandom } from "../../../src/env/index.ts";
import type { Statement } from "../../../src/sqlite/sql/command-format.ts";
import type { SqlRefusal } from "../../../src/sqlite/sql/outcome.ts";
import { SEEDS } from "../../support/seeds.ts";
import { commandOf, Replica, reasonOf, rowsOf } from "./replica.ts";

const alter = (column: string, rest: string, table = "t"): string =>
  `ALTER TABLE ${table} ALTER COLUMN ${column} TO ${column} ${rest}`;

it("replaces only the column's text, and keeps rows, children, ids and triggers", () => {
  const table = (column: string): string =>
    `CREATE TABLE "a ""(t" (id INTEGER PRIMARY KEY AUTOINCREMENT, /* , */ n DECIMAL(1, 2) DEFAULT ',)'${column})`;
  const replica = new Replica(`${table("")}; INSERT INTO [a "(t] (id) VALUES (3), (9); DELETE FROM [a "(t] WHERE id = 9;
    ALTER TABLE [a "(t] ADD "é" DEFAULT 'old'; CREATE TABLE c (p REFERENCES [a "(t] ON DELETE CASCADE); INSERT INTO c VALUES (3);
    CREATE TRIGGER g AFTER INSERT ON [a "(t] BEGIN INSERT INTO c VALUES (new.id); END`);
  const change = `/* é */ ${alter("`é`", "TEXT DEFAULT 'n;w'", 'MAIN."A ""(t"')} -- done\n;`;
  match((replica.run(change, { version: 2 }) as SqlRefusal).message, /near "TO": syntax error/);
  equal(reasonOf(replica.run(change, { version: 2, migration: 2 })), "sql");
  equal(reasonOf(replica.read(change)), "writes");
  deepEqual(rowsOf(replica.run(["INSERT INTO c VALUES (NULL)", change, "SELECT last_insert_rowid()"])), [[2]]);
  rowsOf(replica.run(`${change} ${change} INSERT INTO [a "(t] DEFAULT VALUES`, { migration: 2 }));
  const read = (sql: string): unknown[] => rowsOf(replica.read(sql)).flat();
  deepEqual(read(`SELECT id, é FROM [a "(t]`), [3, "old", 10, "n;w"]);
  deepEqual(read("SELECT * FROM c"), [3, null, 10]);
  deepEqual(read("SELECT sql FROM sqlite_schema WHERE name LIKE 'a %'"), [table(", `é` TEXT DEFAULT 'n;w'")]);
  equal(reasonOf(replica.run("INSERT INTO c VALUES (4)")), "foreign-key");
  equal(reasonOf(replica.run("DELETE FROM sqlite_schema")), "sql");
});

it("rejects what could damage the file, and its transaction continues without a trace", () => {
  const replica =
    new Replica(`CREATE TABLE t (id INTEGER PRIMARY KEY, u UNIQUE, a, g AS (id + 1), k TEXT COLLATE NOCASE);
    INSERT INTO t VALUES (1, 1, NULL, 'x'), (2, '1', 7, 'y'); CREATE UNIQUE INDEX by_k ON t (k); CREATE VIEW v AS SELECT 1 AS a;
    CREATE TABLE c (k TEXT PRIMARY KEY REFERENCES t (k)); INSERT INTO c VALUES ('X'); CREATE VIRTUAL TABLE f USING fts5 (a)`);
  const state = (): unknown => ["t", "sqlite_schema"].map((name) => rowsOf(replica.read(`SELECT * FROM ${name}`)));
  const before = state();
  const cases: [string, RegExp][] = [
    [alter("id", "INTEGER"), /primary key/],
    [alter("id", "INT PRIMARY KEY"), /primary key/],
    [alter("id", "INTEGER PRIMARY KEY AUTOINCREMENT"), /primary key/],
    [alter("k", "INT PRIMARY KEY", "c"), /primary key/],
    [alter("u", ""), /change a UNIQUE/],
    [alter("a", "UNIQUE"), /change a UNIQUE/],
    [alter("u", "TEXT UNIQUE ON CONFLICT REPLACE"), /UNIQUE constraint failed: t.u/],
    [alter("g", "AS (id + 2)"), /generated/],
    [alter("a", "AS (1)"), /generated/],
    [alter("a", "NOT NULL ON CONFLICT IGNORE"), /NOT NULL constraint failed: t.a/],
    [alter("a", "CHECK (t.a < 7)"), /CHECK constraint failed/],
    [alter("a", "REFERENCES t"), /t refers to a missing row of t/],
    [alter("a", "REFERENCES gone"), /missing row of gone/],
    [alter("k", "TEXT"), /c refers to a missing row of t/],
    [alter("a", "REFERENCES _mosaik"), /reserved/],
    [alter("seed", "", "_mosaik"), /reserved/],
    [alter("a", "DEFAULT (total_changes())"), /would differ/],
    [alter("a", "COLLATE missing"), /no such collation/],
    [alter("a", "NOT"), /syntax error/],
    [alter("a", "; SELECT 1"), /syntax error/],
    [alter("a", "INT, b"), /one column/],
    [alter("b", ""), /no such column/],
    [alter("a", "", "gone"), /no such table/],
    ...["v", "f", "f_content", "sqlite_master"].map((name): [string, RegExp] => [alter("a", "", name), /may not be/]),
    ["ALTER TABLE t ALTER COLUMN a TO b", /RENAME COLUMN/],
  ];
  const statements: Statement[] = [];
  const command = commandOf([], { statements });
  for (const [sql, expected] of cases) {
    const { outcome, seen } = replica.rehearsal.run({ ...command, statements: [...statements, { sql, params: [] }] });
    match((outcome as SqlRefusal).message ?? `accepted: ${sql}`, expected);
    ok(seen, sql);
    statements.push({ sql, params: [], seen });
  }
  deepEqual([replica.apply([command]).map(reasonOf), state()], [["ok"], before]);
  const trigger = "CREATE TEMP TRIGGER d AFTER DELETE ON t BEGIN DELETE FROM c; END";
  equal(reasonOf(replica.run([trigger, alter("a", ""), "DROP TRIGGER d"])), "sql");
  // drizzle-kit drops all indexes first.
  rowsOf(replica.run(["DROP INDEX by_k", alter("k", "TEXT COLLATE NOCASE NOT NULL")]));
});

const VALUES = ["NULL", "1", "'1'", "2.0", "2.5", "'02'", "'a'", "'A'", "'a '", "x'61'", "9007199254740993"];
const CONSTRAINTS = [
  ...["NOT NULL", "DEFAULT 5", "COLLATE NOCASE", "COLLATE RTRIM", "CHECK (a <> 'A')"],
  ...["REFERENCES numbers", "REFERENCES words ON DELETE CASCADE"],
];
const INDEXES = ["(a)", "(a DESC, id)", "(a || '')", "(id) WHERE a > 1", "(g)"];

it("agrees with copying the rows to a new table, for generated tables and changes", () => {
  for (const seed of SEEDS) {
    const random = new SeededRandom(seed);
    const replica = new Replica(`CREATE TABLE numbers (n INTEGER PRIMARY KEY); INSERT INTO numbers VALUES (1), (2);
      CREATE TABLE words (w TEXT COLLATE NOCASE PRIMARY KEY); INSERT INTO words VALUES ('a'), ('1'), ('2.5')`);
    const reasons = new Set(Array.from({ length: 80 }, () => compareWithCopy(replica, random)));
    ok(reasons.has("ok") && reasons.size > 1);
  }
});

function compareWithCopy(replica: Replica, random: SeededRandom): string {
  const suffix = random.pick(["", "", "STRICT", "WITHOUT ROWID"]);
  const types = ["INT", "TEXT", "REAL", "BLOB", ...(suffix === "STRICT" ? ["ANY"] : ["", "DECIMAL(4, 2)"])];
  const define = (): string => [random.pick(types), ...CONSTRAINTS.filter(() => random.below(5) === 0)].join(" ");
  const [key, storage] = [random.pick(["INT", "INTEGER"]), random.pick(["STORED", "VIRTUAL"])];
  const [unique, index] = [random.pick(["", "UNIQUE"]), random.pick(INDEXES)];
  const create = (name: string, definition: string): string[] => [
    `DROP TABLE IF EXISTS ${name}`,
    `CREATE TABLE ${name} (id ${key} PRIMARY KEY, g TEXT AS (quote(a)) ${storage}, a ${definition}) ${suffix}`,
    `CREATE ${unique} INDEX ${name}_index ON ${name} ${index}`,
  ];
  const read = (sql: string): unknown[] => rowsOf(replica.read(sql)).flat();
  const stateOf = (name: string): unknown[] => [
    read(`SELECT id, g, quote(a) FROM ${name} ORDER BY id`),
    read(`SELECT substr(sql, instr(sql, '(')) FROM sqlite_schema WHERE tbl_name = '${name}' ORDER BY 1`),
  ];
  const rowids = (): unknown => suffix === "WITHOUT ROWID" || read("SELECT rowid FROM t ORDER BY id");
  const [from, to] = [define(), define().trim() || "NULL"];
  rowsOf(replica.run(create("t", from.trim() || "NULL")));
  replica.apply([9, 7, 5, 3, 1].map((id) => commandOf(`INSERT INTO t VALUES (${id}, ${random.pick(VALUES)})`)));
  rowsOf(replica.run("DELETE FROM t WHERE id = 7"));
  const [before, rowidsBefore] = [stateOf("t"), rowids()];
  const fits = reasonOf(replica.run([...create("copy", to), "INSERT INTO copy SELECT id, a FROM t"])) === "ok";
  const reason = reasonOf(replica.run(alter("a", to)));
  deepEqual(
    [
      reason === "ok",
      stateOf("t"),
      rowids(),
      read("PRAGMA integrity_check"),
      read("PRAGMA foreign_key_check"),
      from,
      to,
    ],
    [fits, fits ? stateOf("copy") : before, rowidsBefore, ["ok"], [], from, to],
  );
  return reason;
}
