/** The property that no outcome depends on where a batch ends, or on what the engine has done before. And the backup of the result restores. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { SeededRandom } from "../../../src/env/index.ts";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import type { Apply } from "../../../src/sqlite/file/messages.ts";
import { encodeCommand, LATEST_VERSION, type SqlCommand } from "../../../src/sqlite/sql/command-format.ts";
import type { SqlOutcome } from "../../../src/sqlite/sql/outcome.ts";
import { TestEngine } from "./engine-kit.ts";
import { commandOf, reasonOf } from "./replica.ts";
import { SCHEMA, sqlGenerator } from "./sql-generator.ts";

const PAGE = 4_096;
const ROWS = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n)";
const indexed = (table: string): string => `
  CREATE VIRTUAL TABLE ${table}_words USING fts5 (text, content = ${table}, content_rowid = id);
  CREATE TRIGGER ${table}_added AFTER INSERT ON ${table} BEGIN INSERT INTO ${table}_words (rowid, text) VALUES (new.id, new.text); END;
  CREATE TRIGGER ${table}_deleted AFTER DELETE ON ${table} BEGIN
    INSERT INTO ${table}_words (${table}_words, rowid, text) VALUES ('delete', old.id, old.text);
  END;`;
const FORUM = `
  CREATE TABLE posts (id INTEGER PRIMARY KEY, text TEXT, day TEXT DEFAULT CURRENT_DATE CHECK (day <= CURRENT_DATE));
  CREATE TABLE comments (id INTEGER PRIMARY KEY, post INT REFERENCES posts ON DELETE CASCADE, text TEXT);
  CREATE TABLE tags (id INTEGER PRIMARY KEY); INSERT INTO tags VALUES (1);
  CREATE TABLE tagged (tag REFERENCES tags ON DELETE CASCADE); INSERT INTO tagged VALUES (1);
  CREATE TABLE files (body NOT NULL); CREATE TABLE ballast (body); ${indexed("posts")} ${indexed("comments")}`;
const FORUM_WRITES = [
  [
    "INSERT INTO posts (text) VALUES ('tea ' || random())",
    "INSERT INTO comments VALUES (NULL, last_insert_rowid(), 'first')",
  ],
  ["INSERT INTO comments VALUES (NULL, NULL, 'draft')", "INSERT INTO posts (text) VALUES ('coffee')"],
  ["INSERT INTO posts (text) VALUES ('milk')"],
  ["INSERT INTO comments SELECT NULL, max(id), 'thanks ' || random() FROM posts"],
  ["DELETE FROM posts WHERE id = (SELECT min(id) FROM posts) AND id < (SELECT max(id) FROM posts)"],
];
/** If the file is full, SQLite undoes only the statement with two rows, but the whole transaction for one row. */
const FILE_WRITES = [
  ["INSERT INTO files VALUES (zeroblob(3000))"],
  ["INSERT INTO files VALUES (zeroblob(3000))"],
  ["INSERT INTO files VALUES (zeroblob(3000)), (zeroblob(3000))"],
  ["INSERT INTO files VALUES (zeroblob(3000)), (zeroblob(3000))"],
  ["INSERT INTO files VALUES (zeroblob(3000)), (zeroblob(3000))"],
  ["INSERT INTO files VALUES (zeroblob(3000)), (zeroblob(3000))", "INSERT OR ROLLBACK INTO users (name) VALUES (NULL)"],
  ["DELETE FROM files WHERE rowid = (SELECT min(rowid) FROM files) AND random() % 3 = 0"],
];
const UNUSUAL = [
  ["INSERT INTO audit VALUES (random() || datetime('now', 'localtime') || last_insert_rowid()) RETURNING *"],
  ["REPLACE INTO audit (rowid) VALUES (9223372036854775807), (NULL), (NULL) RETURNING rowid, random()"],
  [`${ROWS} INSERT INTO words SELECT hex(randomblob(40)) FROM n LIMIT 100`],
  ["INSERT INTO words (words) VALUES ('optimize')"],
  ["INSERT INTO words (words, rank) VALUES ('automerge', 2 + abs(random() % 4))"],
  [
    "INSERT INTO words VALUES ('kept')",
    "SAVEPOINT a",
    "INSERT INTO words VALUES ('undone')",
    "ROLLBACK TO a",
    "INSERT INTO words VALUES ('tea')",
  ],
  [
    "INSERT INTO words VALUES ('before')",
    "DROP VIEW IF EXISTS v",
    "CREATE VIEW v AS SELECT 1",
    "INSERT INTO words VALUES ('after')",
  ],
  ["DROP TABLE IF EXISTS other", "CREATE VIRTUAL TABLE other USING fts5 (a)", "INSERT INTO other VALUES ('a')"],
];
const SCHEMA_CHANGES = [
  ["ALTER TABLE orders ALTER COLUMN amount TO amount REAL DEFAULT 1"],
  ["ALTER TABLE users ALTER COLUMN profile TO profile TEXT NOT NULL", "PRAGMA schema_version"],
  ["ALTER TABLE files ALTER COLUMN body TO body BLOB NOT NULL"],
  ["ALTER TABLE comments ALTER COLUMN text TO text TEXT REFERENCES posts"],
  [
    "INSERT INTO posts (text) VALUES ('before')",
    "ALTER TABLE posts ALTER COLUMN text TO text TEXT COLLATE NOCASE",
    "INSERT INTO comments VALUES (NULL, last_insert_rowid(), 'after')",
  ],
  [
    "CREATE TEMP TABLE parked AS SELECT * FROM tags",
    "DROP TABLE tags",
    "CREATE TABLE tags (id INTEGER PRIMARY KEY)",
    "INSERT INTO tags SELECT * FROM parked",
    "DROP TABLE parked",
  ],
  ["CREATE TEMP TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT)", "DROP TABLE counted"],
  ["CREATE TEMP TABLE audit (what)"],
  ["INSERT INTO audit SELECT count(*) FROM sqlite_master", "SELECT * FROM sqlite_temp_master", "PRAGMA table_list"],
  ["database_list", "module_list", "collation_list", "schema_version"].map((name) => `PRAGMA ${name}`),
];
const THEMES = [UNUSUAL, FILE_WRITES, FORUM_WRITES, FILE_WRITES, SCHEMA_CHANGES];
const ROOMY = { maxBytes: 2 ** 30 };
const MIGRATIONS = [
  "CREATE TEMP TABLE parked AS SELECT * FROM audit; DELETE FROM audit; INSERT INTO audit SELECT * FROM parked",
  "INSERT INTO notes VALUES (-1)",
  "UPDATE users SET score = 0 WHERE id % 7 = 0",
  "ALTER TABLE orders ALTER COLUMN amount TO amount NUMERIC; ALTER TABLE audit ALTER COLUMN what TO what TEXT",
];

export function compareBatchings(seed: number, count: number): void {
  const random = new SeededRandom(seed);
  const { log, first } = generateLog(random, count);
  const reasons = new Set(first.outcomes.map(reasonOf));
  for (const reason of ["ok", "full", "foreign-key", "too-many-steps"]) ok(reasons.has(reason), reason);
  const next = sqlGenerator(random);
  const disturb = (member: Member): void => {
    if (random.below(5) === 0) member.restart();
    if (random.below(5) === 0) member.engine.call("flush");
    member.engine.call("read", { timeMs: 0, maxSteps: 1e6, sql: next(), params: [] });
    const statements = random.pick(random.pick(THEMES)).slice(0, 1);
    member.engine.call("rehearse", commandOf(statements, { maxBytes: (log.at(-1) as SqlCommand).maxBytes }));
  };
  const expected = first.tables(true);
  for (const [batchMax, between] of [[40], [6, disturb]] as const) {
    const member = new Member();
    while (member.position < log.length) {
      member.apply(log.slice(member.position, member.position + 1 + random.below(batchMax)));
      between?.(member);
    }
    for (const [at, { statements }] of log.entries()) {
      const where = `seed ${seed}, command ${at + 1}: ${JSON.stringify(statements)}`;
      deepEqual(member.outcomes[at], first.outcomes[at], `the outcomes differ at ${where}`);
      equal(member.digests[at], first.digests[at], `the digests differ at ${where}`);
    }
    deepEqual(member.tables(true), expected);
  }
  deepEqual(first.engine.rows("SELECT * FROM pragma_quick_check('users')"), [["ok"]]);
  const restored = new Member();
  restored.engine.call("receive", 1, 0, first.engine.backup(), false);
  equal(restored.engine.call("import", 1, "restored"), undefined);
  restored.engine.expect(0, "restored");
  deepEqual(restored.tables(false), first.tables(false));
}

/** Applies each command alone while it generates them, so that their limits can follow the size of the file. */
function generateLog(random: SeededRandom, count: number): { log: SqlCommand[]; first: Member } {
  const next = sqlGenerator(random);
  const first = new Member();
  const log: SqlCommand[] = [];
  const add = (command: SqlCommand): void => {
    log.push(command);
    first.apply([command]);
  };
  const numberOf = (sql: string): number => first.engine.rows(sql)?.[0]?.[0] as number;
  const nextMigration = (): number => 1 + numberOf("SELECT count(*) FROM _mosaik_migrations");
  add(commandOf(SCHEMA + FORUM, { migration: 1 }));
  for (let round = 0; log.length < count; round++) {
    const theme = THEMES[round % THEMES.length] as string[][];
    if (theme === FILE_WRITES)
      add(commandOf(`INSERT INTO ballast VALUES (zeroblob(${PAGE * numberOf("PRAGMA freelist_count")}))`));
    // Most commands of a round share their limit, as those of one service do, and the file is close to it or already beyond.
    const bytes = PAGE * (numberOf("PRAGMA page_count") + random.below(4) - 2);
    const isTight = theme === FILE_WRITES || random.below(4) === 0;
    const usual = isTight ? { [random.below(5) === 0 ? "spaceBytes" : "maxBytes"]: bytes } : {};
    const odd = [{ maxSteps: 1_000 * random.below(3) }, { maxBytes: PAGE }, ...Array(7).fill(ROOMY)];
    for (let left = 16; left > 0; left--) {
      const version = theme === SCHEMA_CHANGES && left % 4 > 0 ? LATEST_VERSION : 1 + random.below(LATEST_VERSION);
      const protectsChildren = version >= 2 && left % 3 > 0;
      const limits = { version, protectsChildren, ...usual, ...odd[random.below(20)] };
      const statements = random.below(10) < (theme === UNUSUAL ? 3 : 9) ? random.pick(theme) : [next()];
      const command = commandOf(random.below(6) === 0 ? [...statements, next()] : statements, limits);
      add(random.below(6) === 0 ? rehearsed(first, command) : command);
    }
    add(commandOf(random.pick(MIGRATIONS), { version: 1 + random.below(LATEST_VERSION), migration: nextMigration() }));
  }
  add(commandOf("INSERT INTO notes VALUES (-1)"));
  add(commandOf(`${ROWS} INSERT INTO audit SELECT i FROM n`, { maxSteps: 1_000 }));
  return { log, first };
}

/** Turns a batch into the commit of a transaction. */
function rehearsed({ engine }: Member, command: SqlCommand): SqlCommand {
  const statements: SqlCommand["statements"][number][] = [];
  for (const statement of command.statements) {
    const seen = engine.call("rehearse", { ...command, statements: [...statements, statement] })?.seen;
    if (seen === undefined) return command;
    statements.push({ ...statement, seen });
  }
  return { ...command, statements };
}

class Member {
  readonly outcomes: SqlOutcome[] = [];
  readonly digests: number[] = [];
  position = 0;
  readonly #files = new MemoryFiles();
  engine = new TestEngine(this.#files).expect();

  restart(): void {
    this.engine.engine.close();
    this.engine = new TestEngine(this.#files).expect(this.position);
  }

  apply(commands: readonly SqlCommand[]): void {
    const applies = commands.map(
      (command): Apply => ({
        type: "apply",
        position: ++this.position,
        isSampled: true,
        bytes: encodeCommand(command),
      }),
    );
    const { replies } = this.engine;
    const from = replies.length;
    this.engine.push(...applies);
    deepEqual(this.engine.health, { trouble: undefined, damage: undefined });
    for (const reply of replies.slice(from)) {
      if (reply.type === "outcome") this.outcomes.push(reply.outcome as SqlOutcome);
      if (reply.type === "digest") this.digests.push(reply.digest);
    }
  }

  /** The schema and all rows, also those of the indexes of FTS5 and R-tree. */
  tables(withSize: boolean): unknown[] {
    const rows = (sql: string): unknown[][] => this.engine.rows(sql) ?? [];
    const schema = rows(
      "SELECT name, type = 'table' AND rootpage > 0, sql FROM sqlite_schema WHERE name NOT GLOB '_mosaik*' ORDER BY 1",
    );
    const content = schema.map(([name, isTable]) => isTable && rows(`SELECT * FROM "${name}" NOT INDEXED`));
    return [schema, content, withSize && [rows("PRAGMA page_count"), rows("PRAGMA freelist_count")]];
  }
}
