// Writes a log with many kinds of commands of version 1, and records what 0.5.0 made of it.
import { deepEqual } from "node:assert/strict";
import {
  CALLER_BYTES,
  digestOfMigration,
  encodeCommand,
  SEED_BYTES,
  type SqlCommand,
  type Statement,
} from "../../../src/sqlite/sql/command-format.ts";
import type { Value } from "../../../src/sqlite/sql/outcome.ts";
import { FragileFiles, TestEngine } from "../../features/sqlite/engine-kit.ts";
import { commandOf } from "../../features/sqlite/replica.ts";
import { hex } from "../recordings.ts";
import { applyOf, contentOf, copyOfFiles, type Logged, REPLAYS, resultsOf } from "./replay.ts";

type Sql = string | readonly [sql: string, ...params: Value[]];

const statementOf = (one: Sql): Statement =>
  typeof one === "string" ? { sql: one, params: [] } : { sql: one[0], params: one.slice(1) };

export class LogWriter {
  readonly files = new FragileFiles();
  readonly engine = new TestEngine(this.files).expect();
  readonly log: Logged[] = [];
  #calls = 0;

  write(name: string, statements: readonly Sql[], more: Partial<SqlCommand> = {}): void {
    this.#commit(name, { ...this.#nextCommand(), statements: statements.map(statementOf), ...more });
  }

  migrate(name: string, migration: number, script: string): void {
    this.write(name, [script], { migration });
  }

  /** @param meanwhile - a write between the rehearsal and the commit */
  transact(name: string, sqls: readonly Sql[], meanwhile?: string): void {
    const command = this.#nextCommand();
    const statements: Statement[] = [];
    for (const statement of sqls.map(statementOf)) {
      const seen = this.engine.call("rehearse", { ...command, statements: [...statements, statement] })?.seen;
      if (seen === undefined) throw new Error(`the transaction cannot continue after ${statement.sql}`);
      statements.push({ ...statement, seen });
    }
    if (meanwhile !== undefined) this.write(`the write before ${name}`, [meanwhile]);
    this.#commit(name, { ...command, statements });
  }

  append(name: string, bytes: Uint8Array): void {
    const logged = { name, position: this.log.length + 1, bytes: hex(bytes) };
    this.log.push(logged);
    this.engine.push(applyOf(logged));
  }

  #commit(name: string, command: SqlCommand): void {
    this.append(name, encodeCommand(command));
  }

  /** Its caller is that of a `TestEngine`, which therefore reports the outcome. */
  #nextCommand(): SqlCommand {
    const seed = Buffer.alloc(SEED_BYTES);
    seed.writeUInt32LE(++this.#calls, CALLER_BYTES);
    return commandOf([], { seed, timeMs: Date.UTC(2026, 0) + 1_001 * this.#calls });
  }
}

export const SCHEMA = `
  CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, age INT CHECK (age >= 0), data);
  CREATE TABLE orders (id INTEGER PRIMARY KEY, user INT REFERENCES users ON DELETE RESTRICT, luck DEFAULT (random()), at DEFAULT CURRENT_TIMESTAMP);
  CREATE TABLE lines (parent INT REFERENCES orders ON DELETE CASCADE, item TEXT, PRIMARY KEY (parent, item)) WITHOUT ROWID;
  CREATE TABLE gifts (user INT REFERENCES users DEFERRABLE INITIALLY DEFERRED);
  CREATE TABLE counts (name TEXT PRIMARY KEY, count INT) STRICT;
  CREATE TABLE notes (value);
  CREATE TRIGGER audit AFTER INSERT ON orders BEGIN INSERT INTO notes VALUES (last_insert_rowid()); END;
  CREATE TRIGGER no_root BEFORE INSERT ON users WHEN new.name = 'root' BEGIN SELECT RAISE(ABORT, 'reserved name'); END`;
export const SEARCH =
  "CREATE VIRTUAL TABLE search USING fts5(text); CREATE VIRTUAL TABLE places USING rtree(id, low, high)";
export const TEMPORARY = "CREATE TEMP TABLE old AS SELECT * FROM users; INSERT INTO notes SELECT name FROM old";
const ADD_USER = "INSERT INTO users (name, age, data) VALUES (?, ?, ?)";
export const numbers = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

function writeMigrations(writer: LogWriter): void {
  writer.migrate("the first migration", 1, SCHEMA);
  writer.migrate("its copy from another member", 1, SCHEMA.replaceAll("\n", "\r\n"));
  writer.migrate("an edited migration", 1, "CREATE TABLE other (n)");
  writer.migrate("a migration that skips one", 3, SEARCH);
  writer.migrate("a migration with a temporary table", 2, TEMPORARY);
  writer.migrate("its copy, which gets the same failure", 2, TEMPORARY);
  writer.migrate("a migration that breaks a foreign key", 2, "INSERT INTO orders (user) VALUES (99)");
  writer.migrate("a migration with virtual tables", 2, SEARCH);
  writer.write("a baseline without an import", [["", digestOfMigration(SCHEMA)]], { migration: 1 });
}

function writeValues(writer: LogWriter): void {
  writer.write("parameters of each type", [
    [ADD_USER, "ada", 36, Uint8Array.of(0, 255)],
    [ADD_USER, "bób 🙂", null, 2n ** 63n - 1n],
    [`${ADD_USER} RETURNING *, typeof(data)`, "cyd", 7, 0.1],
    "SELECT * FROM users",
  ]);
  writer.write("the clock and random numbers", [
    "INSERT INTO orders (user) VALUES (1), (2) RETURNING *",
    "INSERT INTO notes VALUES (randomblob(8)), (datetime('now', 'subsec')), (1.0 / 3 || '') RETURNING value",
  ]);
  writer.write("empty results", [
    "UPDATE users SET age = 1 WHERE id = 99 RETURNING id, name",
    "SELECT name AS missing FROM users WHERE id = 99",
  ]);
  writer.write("last_insert_rowid() without an insert", ["INSERT INTO notes VALUES (last_insert_rowid()) RETURNING *"]);
  writer.write("last_insert_rowid() in an update", ["UPDATE users SET data = last_insert_rowid() WHERE id = 3"]);
  writer.write("last_insert_rowid() after an insert", [
    "INSERT INTO orders (user) VALUES (1)",
    "INSERT INTO lines VALUES (last_insert_rowid(), 'tea') RETURNING *",
  ]);
  const upsert = "INSERT INTO counts VALUES ('a', 1) ON CONFLICT DO UPDATE SET count = count + 1 RETURNING count";
  writer.write("upserts", [upsert, upsert, "REPLACE INTO counts VALUES ('a', 5)"]);
  writer.write("a division and JSON", [["SELECT 7 / ?, json_extract(?, '$.a[1]')", 2, '{"a":[1,2]}']]);
  writer.write("a cascade", ["DELETE FROM orders WHERE id = 3", "SELECT count(*) FROM lines"]);
  writer.write("a schema change outside of a migration", ["CREATE INDEX by_age ON users (age)"]);
}

function writeRejections(writer: LogWriter): void {
  const rejected: Readonly<Record<string, Sql>> = {
    "a duplicate": [ADD_USER, "ada", 1, null],
    "a duplicate id": "INSERT INTO users (id, name) VALUES (1, 'dan')",
    "a null": [ADD_USER, null, 1, null],
    "a failed check": [ADD_USER, "dan", -1, null],
    "RAISE in a trigger": [ADD_USER, "root", 1, null],
    "a wrong type in a strict table": "INSERT INTO counts VALUES ('b', 'many')",
    "a missing parent": "INSERT INTO orders (user) VALUES (99)",
    "a missing parent of a deferred key": "INSERT INTO gifts VALUES (99)",
    "ON DELETE RESTRICT": "DELETE FROM users WHERE id = 1",
    "OR ROLLBACK": "INSERT OR ROLLBACK INTO users (name) VALUES ('ada')",
    "OR FAIL": "INSERT OR FAIL INTO users (name) VALUES ('dan'), ('ada')",
    "a syntax error": "INSERT INTO",
    "a missing table": "DELETE FROM nowhere",
    "a double-quoted string": 'INSERT INTO notes VALUES ("text")',
    "a temporary table": "CREATE TEMP TABLE scratch (n)",
    "changes()": "INSERT INTO notes VALUES (changes())",
    "a pragma": "PRAGMA foreign_keys = OFF",
    "a write to an own table": "DELETE FROM _mosaik_migrations",
    "a value that is too large": "INSERT INTO notes VALUES (zeroblob(2000000000))",
  };
  for (const [name, sql] of Object.entries(rejected)) writer.write(name, ["INSERT INTO notes VALUES ('undone')", sql]);
  writer.append("bytes that are no command", new Uint8Array(SEED_BYTES + 2));
}

function writeTransactions(writer: LogWriter): void {
  const [read, birthday] = ["SELECT * FROM users ORDER BY id", "UPDATE users SET age = age + 1 WHERE id = 1"];
  const note = "INSERT INTO notes VALUES ('committed')";
  writer.transact("a transaction", [read, birthday, "INSERT INTO orders (user) VALUES (2) RETURNING *"]);
  writer.transact("a transaction with empty results", [
    "SELECT id, name FROM users WHERE id = 99",
    "DELETE FROM users WHERE id = 99 RETURNING name",
    note,
  ]);
  writer.transact("a transaction with caught rejections", [
    [ADD_USER, "ada", 1, null],
    [ADD_USER, "root", 1, null],
    "DELETE FROM users WHERE id = 1",
    "INSERT INTO orders (user) VALUES (99)",
    "SELECT nothing FROM users",
    note,
  ]);
  writer.transact("a transaction with last_insert_rowid() before its insert", [
    "SELECT last_insert_rowid()",
    "INSERT INTO notes VALUES (last_insert_rowid())",
    "SELECT last_insert_rowid()",
  ]);
  writer.transact("a transaction that repairs a deferred key", [
    "INSERT INTO gifts VALUES (50)",
    "INSERT INTO users (id, name) VALUES (50, 'eve')",
  ]);
  writer.transact("a conflict", [read, note], birthday);
  writer.transact("a conflict over an empty result", ["SELECT * FROM users WHERE age = 39", note], birthday);
  writer.transact("an insert whose id has changed", [note], note);
}

function writeSearches(writer: LogWriter): void {
  const find = "SELECT rowid, highlight(search, 0, '[', ']'), rank FROM search('tea') ORDER BY rank, rowid";
  writer.write("inserts into FTS5", ["INSERT INTO search VALUES ('green tea'), ('black tea, more tea'), ('coffee')"]);
  writer.write("an update in FTS5", ["UPDATE search SET text = 'iced tea' WHERE rowid = 3", find]);
  writer.write("a rejection after a write to FTS5", ["INSERT INTO search VALUES ('lost tea')", "DELETE FROM nowhere"]);
  writer.transact("a transaction with FTS5", ["DELETE FROM search WHERE rowid = 1", find]);
  writer.write("merging an FTS5 index", ["INSERT INTO search (search) VALUES ('optimize')", find]);
  writer.write("an R-tree", ["INSERT INTO places VALUES (1, 0.5, 2)", "SELECT id FROM places WHERE low < 1"]);
}

function writeLimits(writer: LogWriter): void {
  writer.migrate(
    "a migration that rebuilds a table",
    3,
    `CREATE TABLE new_counts (name TEXT PRIMARY KEY, count INT, note TEXT DEFAULT 'none');
     INSERT INTO new_counts (name, count) SELECT * FROM counts;
     DROP TABLE counts;
     ALTER TABLE new_counts RENAME TO counts;
     CREATE TABLE large (value)`,
  );
  // These come close to their limits or cross them, so a different charge for steps, values or pages changes an outcome.
  for (const count of [1_000, 1_500, 2_000, 3_000])
    writer.write(`${count} rows in 40,000 steps`, [`${numbers(count)} INSERT INTO notes SELECT sum(i) FROM n`], {
      maxSteps: 40_000,
    });
  const documents = `${numbers(200)} INSERT INTO large SELECT json_object('id', i, 'text', printf('%.8000c', 'x')) FROM n`;
  writer.write("large documents", [documents]);
  for (const maxSteps of [5_000, 20_000, 100_000])
    writer.write(
      `a scan of large documents in ${maxSteps} steps`,
      ["INSERT INTO notes SELECT count(*) FROM large WHERE value ->> 'id' > 100 AND value LIKE '%y%'"],
      { maxSteps },
    );
  const maxBytes = writer.engine.backup().length + 100_000;
  for (const bytes of [200_000, 60_000, 60_000, 10])
    writer.write(`${bytes} bytes in a nearly full file`, [["INSERT INTO large VALUES (zeroblob(?))", bytes]], {
      maxBytes,
    });
  writer.write("a delete in a file above its limit", ["DELETE FROM large WHERE rowid > 1"], { maxBytes: 65_536 });
  writer.write("an insert into free pages", ["INSERT INTO large VALUES (length(zeroblob(9)))"], { maxBytes: 65_536 });
}

/** A later release passes its own first and last commands, and records those between them at its version. */
export function recordDatabase(writeFirst = writeMigrations, writeLast?: (writer: LogWriter) => void) {
  const writer = new LogWriter();
  const { engine, log, files } = writer;
  writeFirst(writer);
  writeValues(writer);
  engine.call("flush");
  const checkpointed = log.length;
  writeRejections(writer);
  writeTransactions(writer);
  const stored = { checkpointed, position: log.length, files: copyOfFiles(files) };
  writeSearches(writer);
  writeLimits(writer);
  writeLast?.(writer);
  const [results, content] = [resultsOf(engine), contentOf(engine)];
  // Only what the release does on every member can bind later versions.
  for (const replay of Object.values(REPLAYS)) deepEqual(replay(log).results, results);
  return { log, results, content, stored, backup: Uint8Array.from(engine.backup()) };
}
