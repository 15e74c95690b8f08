// Every backup restores, and any other file works after its import, or is rejected with the reason.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import { sqliteModule } from "../../../src/sqlite/member/load-sqlite.ts";
import { decodeCommand, encodeCommand } from "../../../src/sqlite/sql/command-format.ts";
import { PAGE_BYTES, stamp } from "../../../src/sqlite/sql/pages.ts";
import { Sandbox } from "../../../src/sqlite/sql/sandbox.ts";
import { commandAt, DATA, JOURNAL, TestEngine } from "./engine-kit.ts";

const NOW_MS = Date.UTC(2026, 0, 1);
/** Written by an older SQLite, in which `round(2.675, 2)` is 2.68. Each table has three rows, and indexes of another kind. */
const OLD_FILE = gunzipSync(
  Buffer.from(
    JSON.parse(readFileSync(new URL("computed-indexes.json", import.meta.url), "utf8"))["sqlite 3.40.1"],
    "base64",
  ),
);

/** Runs each statement as a command, and fails if one is rejected. */
function write(engine: TestEngine, ...statements: string[]): TestEngine {
  for (const sql of statements) {
    const apply = commandAt(engine.call("position") + 1, sql);
    engine.push({ ...apply, bytes: encodeCommand({ ...decodeCommand(apply.bytes), timeMs: NOW_MS }) });
    deepEqual(engine.call("verdict", apply.position), "applied", sql);
  }
  return engine;
}

function tryImport(bytes: Uint8Array): { engine: TestEngine; defect: string | undefined } {
  const files = new MemoryFiles();
  const engine = new TestEngine(files);
  engine.call("receive", 1, 0, bytes, false);
  const defect = engine.call("import", 1, "h");
  deepEqual(files.list().toSorted(), defect === undefined ? [DATA, JOURNAL] : []);
  return { engine, defect };
}

function imported(bytes: Uint8Array): TestEngine {
  const { engine, defect } = tryImport(bytes);
  equal(defect, undefined);
  return engine.expect(0);
}

/** The file of a SQLite that has double-quoted strings, the function `slug` and the collation `german`. */
function foreignFile(script: string): Buffer {
  const files = new MemoryFiles();
  const box = new Sandbox(sqliteModule(), files);
  const { c } = box;
  const out = c.malloc(4);
  c.sqlite3_open_v2(box.put("file"), out, 6, 0);
  const db = box.word(out);
  box.timeMs = NOW_MS;
  for (const option of [1013, 1014]) c.sqlite3__wasm_db_config_ip(db, option, 1, 0);
  const [nothing, equalTexts] = [box.pointerTo("viii", () => {}), box.pointerTo("iiiiii", () => 0)];
  c.sqlite3_create_function_v2(db, box.put("slug"), 1, 0x801, 0, nothing, 0, 0, 0);
  c.sqlite3_create_collation(db, box.put("german"), 1, 0, equalTexts);
  equal(c.sqlite3_exec(db, box.put(`PRAGMA journal_mode=OFF; ${script}`), 0, 0, 0), 0, box.text(c.sqlite3_errmsg(db)));
  const bytes = Buffer.alloc(files.open("file").size());
  files.open("file").read(bytes, 0);
  return bytes;
}

const TABLE = ["CREATE TABLE t (a)", "INSERT INTO t (rowid, a) VALUES (7, 'tea'), (90, '1990-12-10')"];
const WORDS = "CREATE VIRTUAL TABLE w USING fts5 (a, content = t)";
const BACKUPS: Record<string, string[]> = {
  "a CHECK on the date": ["ALTER TABLE t ADD born DEFAULT '1990-12-10' CHECK (born <= CURRENT_DATE)"],
  "a CHECK that depends on chance": [
    "CREATE TABLE c (a CHECK (random() > 0))",
    "INSERT OR IGNORE INTO c WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 99) SELECT i FROM n",
  ],
  "computed indexes": [
    "CREATE TABLE g (a, b AS (a || 'x') STORED UNIQUE, c AS (upper(b)) NOT NULL)",
    "CREATE INDEX partial ON g (c, length(a)) WHERE a > 'a'",
    "INSERT INTO g (rowid, a) SELECT rowid, a FROM t",
  ],
  "a column that CREATE TABLE would reject": ['ALTER TABLE t ADD b AS (json_extract(a, "$.b") + slug(a))'],
  "a column that fails for its rows": ["ALTER TABLE t ADD b AS (json_extract(a, '$.b'))"],
  "an outdated full-text index": [WORDS, "INSERT INTO w (rowid, a) VALUES (3, 'gone')"],
  "a broken full-text index": [
    WORDS,
    "INSERT INTO w (w) VALUES ('rebuild')",
    "INSERT INTO w (w, rowid, a) VALUES ('delete', 7, 'rye')",
    "INSERT INTO w (rowid, a) VALUES (90, 'twice')",
  ],
  "a full-text index without its content": ["CREATE VIRTUAL TABLE w USING fts5 (a, content = gone)"],
  "views, triggers and keys that do not compile": [
    "CREATE VIEW v AS SELECT * FROM gone",
    'CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT slug("a b"), changes(); END',
    "CREATE TABLE c (a REFERENCES gone)",
  ],
};

for (const [title, statements] of Object.entries(BACKUPS)) {
  test(`a backup with ${title} restores with the same schema, rows and rowids`, () => {
    const source = write(new TestEngine(new MemoryFiles()).expect(), ...TABLE, ...statements);
    const restored = imported(source.backup());
    const schema = "SELECT name, sql FROM sqlite_schema ORDER BY name";
    const tables = source.rows("SELECT name FROM sqlite_schema WHERE name IN ('t', 'c', 'g') AND type = 'table'");
    for (const sql of [schema, ...(tables ?? []).map(([name]) => `SELECT rowid, a FROM ${name} ORDER BY 1`)])
      deepEqual(restored.rows(sql), source.rows(sql));
    imported(write(restored, "CREATE TABLE later (a)").backup());
  });
}

test("a stored column keeps its value in a backup, and in another file unless it is indexed", () => {
  const script = (indexed: string): string[] => [
    "CREATE TABLE t (mail, doc, wrapped AS (json_array(doc)) STORED)",
    `CREATE INDEX i ON t (${indexed})`,
    `INSERT INTO t VALUES ('a', json('{"x":1}'))`,
  ];
  const backup = write(new TestEngine(new MemoryFiles()).expect(), ...script("wrapped")).backup();
  for (const file of [backup, foreignFile(script("lower(mail)").join(";"))])
    deepEqual(imported(file).rows("SELECT wrapped FROM t"), [['[{"x":1}]']]);
});

test("a full-text index with an unknown tokenizer is named", () => {
  for (const more of ["", "INSERT INTO w VALUES ('a')"]) {
    const file = foreignFile(`CREATE VIRTUAL TABLE w USING fts5 (a, tokenize = ascii); ${more}`);
    imported(Buffer.from(file));
    file.write("jieba", file.indexOf("ascii"));
    match(tryImport(file).defect ?? "", /^has the full-text index w, .*no such tokenizer: jieba/);
  }
});

test("a backup that mixes intact pages of different times is corrupt", () => {
  const source = write(new TestEngine(new MemoryFiles()).expect(), ...TABLE, "CREATE INDEX by_a ON t (a)");
  const before = source.backup();
  const mixed = write(source, "UPDATE t SET a = 'rye'").backup();
  before.copy(mixed, mixed.length - PAGE_BYTES, mixed.length - PAGE_BYTES);
  match(tryImport(mixed).defect ?? "", /^is corrupt: .*index by_a: /);
  stamp(mixed.subarray(-PAGE_BYTES).fill(0xaa), mixed.length / PAGE_BYTES);
  match(tryImport(mixed).defect ?? "", /^is corrupt/);
});

test("rows can be updated and deleted although another SQLite computed their indexes differently", () => {
  const engine = imported(OLD_FILE);
  deepEqual(engine.rows("SELECT round(2.675, 2), count(*) FROM log"), [[2.67, 0]]);
  for (const table of ["expression", "partial", "virtual", "stored", "nested"]) {
    deepEqual(engine.rows(`SELECT price FROM ${table} ORDER BY note`)?.flat(), [2.675, 1.005, 4]);
    write(engine, `UPDATE ${table} SET note = note || '!'`);
    deepEqual(engine.rows("PRAGMA integrity_check"), [["ok"]]);
    write(engine, `UPDATE ${table} SET price = price + 1`, `DELETE FROM ${table} WHERE price > 0`);
  }
  equal(engine.health.damage, undefined);
});

test("a file is rejected if a plain index is wrong, or if a unique index cannot be rebuilt", () => {
  const edited = (index: string): string => {
    const file = foreignFile(`CREATE TABLE t (a); INSERT INTO t VALUES ('tea'), ('pea'); ${index}`);
    file.write("pea", file.indexOf("tea"));
    return tryImport(file).defect ?? "";
  };
  match(edited("CREATE INDEX i ON t (upper(a)); CREATE INDEX plain ON t (a)"), /^is corrupt: .*index plain: /);
  match(edited("CREATE UNIQUE INDEX i ON t (upper(a))"), /^has the index i, .*UNIQUE constraint failed/);
});

test("double-quoted strings and checks on the date work after an import, and migrations can rename", () => {
  const engine = imported(
    foreignFile(`CREATE TABLE t (a CHECK ("a" <> "bad"), b DEFAULT "none", born CHECK (born <= CURRENT_DATE));
      INSERT INTO t (a, born) VALUES ('tea', '1990-12-10'); CREATE INDEX i ON t (a) WHERE b = "none";
      CREATE TRIGGER touch AFTER UPDATE OF a ON t BEGIN UPDATE t SET b = date("now") WHERE rowid = new.rowid; END;
      CREATE VIEW v AS SELECT "a", "it's" AS c, b FROM t;
      CREATE TRIGGER adding INSTEAD OF INSERT ON v BEGIN INSERT INTO t (a) VALUES (new.a || "!"); SELECT last_insert_rowid(); END`),
  );
  write(engine, "UPDATE t SET a = 'rye'", "INSERT INTO v (a) VALUES ('oat')", "ALTER TABLE t RENAME TO u");
  deepEqual(engine.rows("SELECT * FROM v ORDER BY a DESC"), [
    ["rye", "it's", "2026-01-01"],
    ["oat!", "it's", "none"],
  ]);
});

test("an import names what this build cannot compile", () => {
  const trigger = (event: string, body: string): string => `CREATE TRIGGER bad ${event} BEGIN ${body}; END`;
  const cases: [string, RegExp][] = [
    [trigger("AFTER INSERT ON t", "SELECT slug(new.a)"), /trigger bad, on INSERT \(no such function: slug\)/],
    [trigger("BEFORE UPDATE OF b ON T", "SELECT changes()"), /trigger bad, on UPDATE .*differ between members/],
    [trigger("AFTER DELETE ON t", "DELETE FROM gone"), /trigger bad, on DELETE \(no such table/],
    [trigger("INSTEAD OF UPDATE OF b ON v", "SELECT 1 REGEXP 2"), /view v or its trigger bad, on UPDATE .*REGEXP/],
    [trigger("INSTEAD OF DELETE ON v", "SELECT a FROM t WHERE a = b COLLATE german"), /trigger bad, .*german/],
    ["CREATE VIEW bad AS SELECT slug(a) FROM t", /view bad \(no such function: slug\)/],
    ["CREATE VIEW bad AS SELECT total_changes()", /view bad .*differ between members/],
    ["CREATE VIEW bad AS SELECT * FROM dbstat", /view bad \(no such table/],
    ["CREATE TABLE bad (a DEFAULT (slug(1)))", /table bad, on INSERT .*slug/],
    ["CREATE TABLE bad (a CHECK (slug(a)))", /table bad.*slug/],
    ["CREATE TABLE bad (a CHECK (changes() >= 0))", /table bad .*differ between members/],
    ["CREATE TABLE bad (a DEFAULT (changes()))", /table bad.*differ between members/],
    ["CREATE TABLE bad (a, b AS (slug(a)))", /table bad.*slug/],
    ["CREATE TABLE bad (a COLLATE german)", /table bad.*german/],
    ["CREATE TABLE bad (a REFERENCES gone)", /table bad, on INSERT \(no such table/],
    ["CREATE INDEX bad ON t (slug(a))", /index bad.*slug/],
    ["CREATE INDEX bad ON t (a) WHERE slug(b)", /index bad.*slug/],
    ["CREATE INDEX bad ON t (a COLLATE german)", /index bad.*german/],
  ];
  for (const [script, expected] of cases) {
    const { defect = "" } = tryImport(
      foreignFile(`CREATE TABLE t (a, b); CREATE VIEW v AS SELECT * FROM t; ${script}`),
    );
    match(defect, expected);
    ok(defect.includes("change or drop them"), defect);
  }
});
