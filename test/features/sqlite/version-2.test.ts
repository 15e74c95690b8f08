// What version 2 of the commands changes in the outcome of a statement, next to what version 1 still does.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import type { SqlCommand, Statement } from "../../../src/sqlite/sql/command-format.ts";
import type { SqlRefusal, Tables } from "../../../src/sqlite/sql/outcome.ts";
import { commandOf, Replica, reasonOf, rowsOf } from "./replica.ts";

const V1 = { version: 1 };
const rows = (count: number): string =>
  `WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT ${count})`;

it("a result that version 1 cannot digest is a rejection there, and has a digest in version 2", () => {
  const replica = new Replica();
  const sql = `${rows(70_000)} SELECT b, b, b, b FROM n, (SELECT zeroblob(16) AS b)`;
  const commit = (command: SqlCommand, seen = "from a smaller result"): string =>
    replica
      .apply([{ ...command, statements: [{ ...(command.statements[0] as Statement), seen }] }])
      .map(reasonOf)
      .join();
  const [old, current] = [commandOf(sql, V1), commandOf(sql)];
  const { outcome, seen } = replica.rehearsal.run(old);
  deepEqual([reasonOf(outcome), seen, commit(old)], ["too-large", undefined, "conflict"]);
  deepEqual([commit(current, replica.rehearsal.run(current).seen), commit(current)], ["ok", "conflict"]);
  const last = `${rows(100)} SELECT iif(i = 100, ?, 0) FROM n`;
  const digests = [1, 2].map(
    (value) => replica.rehearsal.run(commandOf([], { statements: [{ sql: last, params: [value] }] })).seen,
  );
  equal(new Set(digests).size, 2);
});

it("an empty result names its columns", () => {
  const replica = new Replica("CREATE TABLE t (a, b)");
  const outcomes = [
    replica.read("SELECT * FROM t"),
    replica.run("DELETE FROM t RETURNING b"),
    replica.run("SELECT * FROM t", V1),
  ];
  deepEqual(
    outcomes.map((outcome) => (outcome as Tables).tables[0]?.columns),
    [["a", "b"], ["b"], []],
  );
});

it("each violation has its reason, and SQLite's code", () => {
  const replica = new Replica(`
    CREATE TABLE p (id INTEGER PRIMARY KEY, name UNIQUE, n NOT NULL DEFAULT 0 CHECK (n < 9)); INSERT INTO p (name) VALUES ('a'), ('b');
    CREATE TABLE c (p REFERENCES p ON DELETE RESTRICT ON UPDATE RESTRICT); INSERT INTO c VALUES (1);
    CREATE TABLE later (p REFERENCES p DEFERRABLE INITIALLY DEFERRED); CREATE TABLE typed (n INT) STRICT;
    CREATE VIRTUAL TABLE boxes USING rtree (id, x, y); CREATE TABLE guarded (x);
    CREATE TRIGGER g BEFORE INSERT ON guarded BEGIN SELECT raise(ABORT, 'FOREIGN KEY constraint failed'); END`);
  const cases = [
    ["INSERT INTO p (id) VALUES (1)", "unique", "CONSTRAINT_PRIMARYKEY"],
    ["INSERT INTO p (name) VALUES ('a')", "unique", "CONSTRAINT_UNIQUE"],
    ["INSERT INTO c (rowid) VALUES (1)", "unique", "CONSTRAINT_ROWID"],
    ["INSERT INTO boxes VALUES (1, 1, 2), (1, 1, 2)", "unique", "CONSTRAINT", "constraint"],
    ["UPDATE p SET n = NULL", "not-null", "CONSTRAINT_NOTNULL"],
    ["ALTER TABLE p ADD m AS (NULL) NOT NULL", "not-null", "ERROR", "sql"],
    ["UPDATE p SET n = 9", "check", "CONSTRAINT_CHECK"],
    ["ALTER TABLE p ADD m DEFAULT 1 CHECK (m > 1)", "check", "ERROR", "sql"],
    ["INSERT INTO c VALUES (7)", "foreign-key", "CONSTRAINT_FOREIGNKEY"],
    ["INSERT INTO later VALUES (7)", "foreign-key", "CONSTRAINT_FOREIGNKEY"],
    ["DELETE FROM p", "foreign-key", "CONSTRAINT_TRIGGER", "constraint"],
    ["UPDATE p SET id = id + 10", "foreign-key", "CONSTRAINT_TRIGGER", "constraint"],
    ["DROP TABLE p", "foreign-key", "CONSTRAINT_TRIGGER", "constraint"],
    ["INSERT INTO guarded VALUES (1)", "constraint", "CONSTRAINT_TRIGGER"],
    ["INSERT INTO typed VALUES ('a')", "constraint", "CONSTRAINT_DATATYPE"],
    ["INSERT INTO p (id) VALUES ('a')", "sql", "MISMATCH"],
    ["SELECT zeroblob(1e9)", "too-large", "TOOBIG"],
    ["SELECT changes()", "not-allowed", "AUTH"],
  ] as const;
  for (const [sql, reason, code, oldReason = reason] of cases) {
    const refusal = replica.run(sql) as SqlRefusal;
    deepEqual(
      [refusal.reason, refusal.code, reasonOf(replica.run(sql, V1))],
      [reason, `SQLITE_${code}`, oldReason],
      sql,
    );
  }
});

it("last_insert_rowid() is rejected where it would store 0", () => {
  const replica = new Replica(`CREATE TABLE p (id INTEGER PRIMARY KEY, name UNIQUE); INSERT INTO p VALUES (5, 'taken');
    CREATE TABLE c (p); CREATE TABLE k (x PRIMARY KEY) WITHOUT ROWID; CREATE TABLE q (x);
    CREATE TRIGGER g AFTER UPDATE ON q BEGIN INSERT INTO p VALUES (9, 'g'); INSERT INTO c VALUES (last_insert_rowid()); END;
    INSERT INTO q VALUES (1)`);
  const child = "INSERT INTO c VALUES (last_insert_rowid()) RETURNING p";
  const upsert = "INSERT INTO p (name) VALUES ('taken') ON CONFLICT DO UPDATE SET name = 'taken'";
  for (const before of [
    "SELECT 1",
    "INSERT INTO k VALUES (1)",
    "INSERT OR IGNORE INTO p (name) VALUES ('taken')",
    upsert,
  ]) {
    const refusal = replica.run([before, child]) as SqlRefusal;
    equal(refusal.reason, "not-allowed", before);
    match(refusal.message, /use `RETURNING`/);
  }
  deepEqual(rowsOf(replica.run(`${upsert} RETURNING id = last_insert_rowid()`)), [[0]]);
  equal(reasonOf(replica.run("INSERT INTO c VALUES ('returning ' || last_insert_rowid())")), "not-allowed");
  deepEqual(rowsOf(replica.run([upsert, "SELECT last_insert_rowid()"])), [[0]]);
  deepEqual(rowsOf(replica.run(["INSERT INTO p (name) VALUES ('new')", child])), [[6]]);
  deepEqual(rowsOf(replica.run(["INSERT INTO p (id) VALUES (0)", child])), [[0]]);
  deepEqual(rowsOf(replica.run(["UPDATE q SET x = 2", "SELECT max(p) FROM c"])), [[9]]);
  deepEqual(rowsOf(replica.run(child, V1)), [[0]]);
});

describe("a migration", () => {
  const SHOP = `CREATE TABLE users (id INTEGER PRIMARY KEY, mail); CREATE UNIQUE INDEX mails ON users (mail); INSERT INTO users VALUES (1, 'a');
    CREATE TABLE Events (user REFERENCES USERS, mail REFERENCES USERS (mail)); INSERT INTO events VALUES (1, 'a');
    CREATE TABLE orphans (user INT, mail); INSERT INTO orphans VALUES (7, NULL); CREATE TABLE settings (x)`;

  it("may use temporary objects, which end with it", () => {
    const replica = new Replica("CREATE TABLE t (x); INSERT INTO t VALUES (1)");
    const script = `CREATE TEMP TABLE parked AS SELECT x + 1 AS x FROM t; CREATE INDEX by_x ON parked (x); CREATE TEMP VIEW v AS SELECT * FROM parked;
      CREATE TEMP TRIGGER g AFTER INSERT ON t BEGIN DELETE FROM t WHERE x < new.x; END; INSERT INTO t SELECT * FROM v; CREATE TEMP TABLE t (shadow)`;
    equal(reasonOf(replica.run(script, { migration: 2, ...V1 })), "not-allowed");
    equal(reasonOf(replica.run(`${script}; wrong`, { migration: 2 })), "sql");
    for (const migration of [2, 3]) rowsOf(replica.run(script, { migration }));
    deepEqual(rowsOf(replica.run(["INSERT INTO t VALUES (4)", "SELECT x FROM t"])), [[3], [4]]);
    deepEqual(rowsOf(replica.read("SELECT * FROM sqlite_temp_schema")), []);
    equal(reasonOf(replica.run("CREATE TEMP TABLE parked (x)")), "not-allowed");
    const reserved = [
      "CREATE TEMP TABLE _mosaik_migrations (x)",
      "CREATE TEMP TABLE a (x); ALTER TABLE a RENAME TO _mosaik_migrations",
      "CREATE TEMP TRIGGER a AFTER UPDATE ON _mosaik BEGIN SELECT 1; END",
    ];
    for (const sql of reserved) equal(reasonOf(replica.run(sql, { migration: 4 })), "not-allowed", sql);
  });

  it("fails for each way to break a foreign key, as the check of all tables does", () => {
    const scripts = [
      "INSERT INTO events VALUES (2, NULL)",
      "UPDATE EVENTS SET user = 2",
      "DELETE FROM users",
      "UPDATE users SET id = 2",
      "REPLACE INTO users VALUES (2, 'a')",
      "DROP TABLE users",
      "DROP INDEX mails",
      "CREATE TRIGGER g AFTER INSERT ON settings BEGIN DELETE FROM users; END; INSERT INTO settings VALUES (1)",
      "ALTER TABLE orphans ADD owner DEFAULT 7 REFERENCES users",
      "ALTER TABLE orphans ADD owner AS (user) REFERENCES users",
      "ALTER TABLE settings ADD mail REFERENCES orphans (mail)",
      "CREATE TABLE copy (user INT REFERENCES users, mail); INSERT INTO copy SELECT * FROM orphans",
      "CREATE TABLE a (user PRIMARY KEY REFERENCES users) WITHOUT ROWID; INSERT INTO a VALUES (7); ALTER TABLE a RENAME TO b",
      "ALTER TABLE users RENAME TO a; DELETE FROM a; ALTER TABLE a RENAME TO users",
      "CREATE TABLE a (id INTEGER PRIMARY KEY, mail UNIQUE); DROP TABLE users; ALTER TABLE a RENAME TO users",
      "CREATE TEMP TABLE events (x); DELETE FROM users",
    ];
    const replica = new Replica(SHOP);
    for (const script of scripts) {
      const outcome = replica.run(script, { migration: 2 });
      match((outcome as SqlRefusal).message ?? "ok", /refers to a missing row|foreign key mismatch/, script);
      if (!script.includes("TEMP")) deepEqual(outcome, replica.run(script, { migration: 2, ...V1 }), script);
    }
  });

  it("does not read a table whose keys it cannot break", () => {
    const replica = new Replica(SHOP);
    // Only a check that reads the table finds this row.
    for (const sql of ["PRAGMA foreign_keys=OFF", "INSERT INTO events VALUES (7, NULL)"]) replica.db.own(sql);
    const scripts = [
      "ALTER TABLE settings ADD a",
      "ALTER TABLE users ADD a DEFAULT 1",
      "ALTER TABLE events ADD a DEFAULT 1",
      "ALTER TABLE events ADD owner REFERENCES users",
      "ALTER TABLE events RENAME a TO b",
      "CREATE TABLE notes (user REFERENCES users); INSERT INTO users (id) VALUES (2); INSERT INTO notes VALUES (2)",
    ];
    for (const [at, script] of scripts.entries())
      equal(reasonOf(replica.run(script, { migration: at + 2 })), "ok", script);
    equal(reasonOf(replica.run("ALTER TABLE settings ADD b", { migration: 8, ...V1 })), "foreign-key");
  });
});

describe("large values", () => {
  const lines = JSON.stringify(Array.from({ length: 160 }, (_, i) => ({ item: `item-${i}`, count: 1, note: "" })));
  const DOCUMENTS = `CREATE TABLE d AS ${rows(50)} SELECT i AS id, '{"n":' || i || ',"lines":${lines}}' AS text FROM n;
    CREATE VIRTUAL TABLE words USING fts5 (text); INSERT INTO words SELECT text FROM d; CREATE TABLE copies (x)`;
  const USES = [
    "text ->> 'n'",
    "json_set(text, '$.n', 0)",
    "(SELECT count(*) FROM json_each(text))",
    "text LIKE '%none%'",
    "instr(text, 'none')",
    "length(text)",
    "upper(text)",
    "replace(text, 'none', '')",
    "substr(text, 2)",
    "randomblob(length(text) + 1)",
    "text || id",
  ];
  const costOf = (replica: Replica, sql: string | string[], more: Partial<SqlCommand> = {}): number => {
    replica.run([sql, "wrong"].flat(), more);
    return replica.db.box.budget.valueNs;
  };

  it("count by their size, for each kind of use", () => {
    const replica = new Replica(DOCUMENTS);
    const loading = costOf(replica, "SELECT count(*) FROM d WHERE text > ''");
    ok(loading > 50 * 1_000);
    for (const use of USES) ok(costOf(replica, `SELECT count(${use}) FROM d`) > 1.5 * loading, use);
    equal(costOf(replica, "SELECT count(text ->> 'n') FROM d", V1), 0);
    // SQLite parses a document once for all its fields, and a prefix needs no scan.
    const [one, four] = ["text ->> 'n'", "coalesce(text ->> 'a', text ->> 'b', text ->> 'c', text ->> 'n')"].map(
      (use) => costOf(replica, `SELECT count(${use}) FROM d`),
    ) as [number, number];
    ok(four < 1.5 * one);
    ok(costOf(replica, "SELECT count(text LIKE 'none%') FROM d") < 1.5 * loading);
  });

  it("count the same on warm and restarted connections", () => {
    const replica = new Replica(DOCUMENTS);
    const statements = [
      ...USES.map((use) => `INSERT INTO copies SELECT ${use} FROM d ORDER BY 1`),
      "INSERT INTO words SELECT group_concat(text) FROM d GROUP BY id % 7",
      "SELECT length(text), length(highlight(words, 0, '[', ']')) FROM words('item') ORDER BY rank",
      "UPDATE d SET text = json_insert(text, '$.all', (SELECT json_group_array(id) FROM d))",
    ];
    const warm = statements.map((sql) => [costOf(replica, sql), costOf(replica, sql)]);
    const cold = statements.map((sql) => {
      replica.restart();
      const cost = costOf(replica, sql);
      return [cost, cost];
    });
    deepEqual(warm, cold);
  });

  it("stop a statement that few steps would let run for hours, but not a migration, and not because `maxSteps` is low", () => {
    const replica = new Replica(`CREATE TABLE d (text); CREATE VIRTUAL TABLE boxes USING rtree (id, x, y)`);
    // The parser stops at the first byte, so this counts like a large document without taking its time.
    const text = "printf('%.3000000c', ',')";
    const scan = (count: number): string =>
      `${rows(count)} SELECT count(json_valid('x' || i || (SELECT ${text}))) FROM n`;
    equal(reasonOf(replica.run(scan(20), { maxSteps: 2_000_000 })), "ok");
    const outcomes = replica.apply([
      commandOf(["INSERT INTO boxes VALUES (1, 1, 2)", "SELECT * FROM boxes"]),
      commandOf(["INSERT INTO boxes VALUES (2, 1, 2)", scan(100)]),
      commandOf("SELECT count(*) FROM boxes"),
    ]);
    deepEqual(outcomes.map(reasonOf), ["ok", "too-many-steps", "ok"]);
    deepEqual(rowsOf(outcomes[2] as Tables), [[1]]);
    equal(reasonOf(replica.read(scan(100))), "too-many-steps");
    for (const more of [V1, { migration: 2 }, { maxSteps: 200_000_000 }])
      equal(reasonOf(replica.run(scan(100), more)), "ok");
  });
});
