import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import type { MosaikError } from "../../../src/index.ts";
import type { Database } from "../../../src/sqlite/index.ts";
import { endsInComment } from "../../../src/sqlite/text/index.ts";
import { column, withDatabase } from "./kit.ts";

const migrations = [
  `CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE, score REAL);
   CREATE TABLE posts (author INT REFERENCES users ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED)`,
];
const alone = { migrations, members: 1 };
const names = (db: Database) => column(db, "SELECT name FROM users ORDER BY id");
const add = (name: string): string => `INSERT INTO users (name) VALUES ('${name}')`;

describe("a connection", () => {
  it("commits, rolls back, and has savepoints, also outside of a transaction", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const connection = db.connect();
      await connection.exec(`BEGIN; ${add("a")}; SAVEPOINT s; ${add("b")}; ROLLBACK TO s`);
      await rejects(connection.query(add("a")), /UNIQUE/);
      await rejects(connection.query("BEGIN"), /within a transaction/);
      deepEqual([connection.isInTransaction, await names(db)], [true, []]);
      await connection.exec(`/* done */ END TRANSACTION; begin immediate; ${add("c")}; rollback`);
      await connection.exec(
        `SAVEPOINT "Outer"; ${add("d")}; SAVEPOINT outer; ${add("e")}; ROLLBACK TO outer; RELEASE outer`,
      );
      deepEqual([connection.isInTransaction, await names(db)], [true, ["a"]]);
      await connection.query("RELEASE SAVEPOINT outer");
      await rejects(connection.query("COMMIT"), /no transaction is active/);
      await connection.exec(`BEGIN; ${add("f")}`);
      await connection.close();
      await rejects(connection.query("COMMIT"), { code: "closed" });
      await db.query(add("g"), [], { timeoutMs: 200 });
      deepEqual(await names(db), ["a", "d", "g"]);
    }));

  it("closes within `timeoutMs`, and then starts none of the calls that were waiting", () =>
    withDatabase(alone, async ({ sim, dbs: [db] }) => {
      const [holder, connection] = [db.connect(), db.connect()];
      await holder.query("BEGIN");
      const calls = [connection.query("BEGIN"), connection.query(add("a")), connection.batch([[add("b")]])];
      const ended = Promise.allSettled([...calls, connection.query("COMMIT")]);
      let isClosed = false;
      void connection.close({ timeoutMs: 100 }).then(() => (isClosed = true));
      await sim.sleep(200);
      equal(isClosed, true);
      await holder.close();
      const codes = (await ended).map((call) => (call.status === "rejected" ? call.reason.code : "done"));
      deepEqual(codes, ["done", "closed", "closed", "closed"]);
      await db.query(add("c"), [], { timeoutMs: 200 });
      deepEqual(await names(db), ["c"]);
    }));

  it("fails the calls behind a script that stopped before its BEGIN, but not behind a complete one", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const connection = db.connect();
      await Promise.allSettled([connection.exec("SELECT nothing; BEGIN"), connection.query(add("a"))]);
      await Promise.allSettled([connection.exec("SELECT nothing; BEGIN; COMMIT"), connection.query(add("b"))]);
      deepEqual(await names(db), ["b"]);
    }));

  it("applies a script's `maxSteps` to the transaction that the script starts", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const connection = db.connect();
      await connection.exec(`BEGIN; ${add("a")}; COMMIT`, { maxSteps: 100_000 });
      const count = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000) SELECT max(i) FROM n";
      await rejects(connection.exec(`BEGIN; ${add("b")}; ${count}; COMMIT`, { maxSteps: 100_000 }), /steps/);
      await connection.close();
      deepEqual(await names(db), ["a"]);
    }));

  it("has the rules of the latest version in its first write after a restart", () =>
    withDatabase(alone, async ({ nodes: [node], dbs: [db], open }) => {
      await db.connect().exec(`${add("a")}; INSERT INTO posts VALUES (1)`);
      const restart = async (): Promise<Database> => {
        await node.network.close();
        await node.restart();
        return open(node, { migrations: [] });
      };
      const rebuild = ["DROP TABLE users", "CREATE TABLE users (id INTEGER PRIMARY KEY, name)", add("a")];
      await (await restart()).connect().exec(rebuild.join(";"));
      const last = await restart();
      await last.connect().exec("PRAGMA foreign_keys = OFF; DELETE FROM users");
      deepEqual(await column(last, "SELECT author FROM posts"), [1]);
    }));

  it("does not say `not-applied` for a script that has committed a part", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const connection = db.connect();
      const details = { reason: "unique", sqliteCode: "SQLITE_CONSTRAINT_UNIQUE", applied: 1 };
      await rejects(connection.exec(`${add("a")}; ${add("a")}`), { outcome: "unknown", details });
      await rejects(connection.exec(`${add("a")}; ${add("b")}`), { outcome: "not-applied" });
    }));

  it("can retry a `BEGIN` that gave up behind an earlier call, and ignores a pragma that did", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const [holder, connection] = [db.connect(), db.connect()];
      await holder.query("BEGIN");
      const first = connection.query(add("a"));
      for (const sql of ["PRAGMA foreign_keys = OFF", "BEGIN"])
        await rejects(connection.query(sql, [], { timeoutMs: 100 }), { outcome: "not-applied" });
      await Promise.all([connection.query("BEGIN"), holder.query("COMMIT"), first]);
      deepEqual((await connection.query("PRAGMA foreign_keys")).rows, [{ foreign_keys: 1 }]);
      await connection.close();
    }));

  it("counts the wait for its earlier calls towards `timeoutMs`, and never runs a call that gave up", () =>
    withDatabase(alone, async ({ sim, dbs: [db] }) => {
      const [holder, connection] = [db.connect(), db.connect()];
      await holder.query("BEGIN");
      const first = connection.query(add("a"));
      const late = { code: "group-offline", outcome: "not-applied" };
      const limited = [add("b"), "BEGIN"].map((sql) => rejects(connection.query(sql, [], { timeoutMs: 100 }), late));
      const behindBegin = rejects(connection.query(add("c")), late);
      await Promise.all(limited);
      await sim.sleep(100);
      await holder.query("COMMIT");
      await Promise.all([first, behindBegin]);
      await Promise.all([connection.query(add("d")), connection.query(add("e"), [], { timeoutMs: 1_000 })]);
      deepEqual(await names(db), ["a", "d", "e"]);
    }));

  it("sets `user_version`, as hand-written migrations do, and rolls it back with its transaction", () =>
    withDatabase({ migrations }, async ({ dbs }) => {
      const connection = dbs[0].connect();
      await connection.exec(`PRAGMA user_version = 1; BEGIN; ${add("a")}; PRAGMA user_version = 2; COMMIT`);
      await connection.exec("BEGIN; PRAGMA user_version = 3; ROLLBACK");
      await rejects(dbs[0].connect({ readOnly: true }).query("PRAGMA user_version = 4"), /readonly/);
      for (const db of dbs) deepEqual(await column(db, "PRAGMA user_version"), [2]);
    }));

  it("keeps the children in a table's rebuild, even if foreign keys are still on", () =>
    withDatabase({ migrations }, async ({ dbs }) => {
      const connection = dbs[0].connect();
      await connection.exec(`${add("a")}; INSERT INTO posts VALUES (1)`);
      const rebuild = [
        "CREATE TABLE n (id INTEGER PRIMARY KEY, name)",
        "INSERT INTO n SELECT id, name FROM users",
        "DROP TABLE Users",
        "ALTER TABLE n RENAME TO users",
      ];
      await connection.batch(["PRAGMA foreign_keys = OFF", ...rebuild].map((sql) => [sql]));
      await connection.exec(`BEGIN; PRAGMA foreign_keys = OFF; ${rebuild.join(";")}; COMMIT`);
      await connection.exec(`PRAGMA foreign_keys = OFF; BEGIN; ${rebuild.join(";")}; COMMIT; PRAGMA foreign_keys = ON`);
      for (const db of dbs) deepEqual(await column(db, "SELECT author FROM posts"), [1]);
      await connection.exec("DELETE FROM posts; DROP TABLE users");
    }));

  it("that holds the lock delays the reads that it waits for only once", () =>
    withDatabase(alone, async ({ nodes: [{ network }], dbs: [db] }) => {
      const connection = db.connect();
      await connection.query("BEGIN");
      const startMs = network.clock.nowMs();
      for (let at = 0; at < 20; at++) await names(db).then(() => connection.query(add(`${at}`)));
      equal(network.clock.nowMs() - startMs < 200, true);
    }));

  it("starts no transaction with a savepoint that is rejected", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const connection = db.connect();
      await rejects(connection.query("SAVEPOINT mosaik_import"), /reserved/);
      await connection.query(add("a"));
      await connection.close();
      deepEqual(await names(db), ["a"]);
    }));

  it("stops waiting for a commit at its `timeoutMs`", () =>
    withDatabase({ migrations }, async ({ sim, nodes, dbs: [db] }) => {
      const connection = db.connect();
      await connection.exec(`BEGIN; ${add("a")}`);
      sim.cut(nodes[0], nodes.slice(1));
      await rejects(
        connection.query("COMMIT", [], { timeoutMs: 500 }),
        (error: MosaikError<"outcome-unknown">) => typeof error.details.receipt === "string",
      );
    }));

  it("does not send a commit after its `timeoutMs`", () =>
    withDatabase({ migrations }, async ({ sim, dbs: [db, other] }) => {
      const [slow, holder] = [db.connect(), other.connect()];
      await slow.exec(`BEGIN; ${add("late")}`);
      await holder.exec("BEGIN; DELETE FROM posts");
      await rejects(slow.query("COMMIT", [], { timeoutMs: 500 }), { outcome: "not-applied" });
      await holder.query("COMMIT");
      await sim.sleep(3_000);
      deepEqual(await names(db), []);
    }));

  it("that holds the lock runs its statements ahead of the member's reads", () =>
    withDatabase(alone, async ({ sim, dbs: [db] }) => {
      let [reads, isOver] = [0, false];
      const reading = (async () => {
        for (; !isOver; reads++) await Promise.all([names(db), sim.sleep(1)]);
      })();
      const connection = db.connect();
      await connection.exec(`BEGIN; ${add("first")}`);
      const before = reads;
      for (let at = 0; at < 5; at++) await Promise.all([connection.query(add(`${at}`)), sim.sleep(10)]);
      const between = reads - before;
      await connection.query("COMMIT");
      isOver = true;
      await reading;
      deepEqual([between <= 1, (await names(db)).length], [true, 6], `${between} reads ran between the statements`);
    }));

  it("that only reads survives a short pause next to this member's writing connections", () =>
    withDatabase({ migrations }, async ({ sim, dbs: [db, other] }) => {
      let [count, isOver] = [0, false];
      const repeat = async (write: (sql: string) => Promise<unknown>): Promise<void> => {
        while (!isOver) await write(add(`${count++}`)).then(() => sim.sleep(60 * sim.random()));
      };
      const writers = [0, 1, 2].map(() => repeat((sql) => db.connect().exec(`BEGIN; ${sql}; COMMIT`)));
      writers.push(repeat((sql) => other.query(sql)));
      for (let run = 0; run < 10; run++) {
        const reader = db.connect();
        await reader.exec("BEGIN READONLY; SELECT count(*) FROM users");
        await sim.sleep(200);
        await reader.exec("SELECT count(*) FROM users; COMMIT");
        await sim.sleep(300);
      }
      isOver = true;
      await Promise.all(writers);
      equal((await names(db)).length, count);
    }));

  it("binds named parameters, splits scripts with triggers, and ignores tuning", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const connection = db.connect();
      const { rows } = await connection.query(
        "SELECT :a, ':b', @b, $c, :a -- :d",
        { a: 1, "@b": 2, c: 3 },
        { arrays: true },
      );
      deepEqual(rows, [[1, ":b", 2, 3, 1]]);
      await rejects(connection.query("SELECT :constructor", {}), /no value for :constructor/);
      await connection.exec(`PRAGMA journal_mode = WAL; PRAGMA busy_timeout(5000); -- a comment; with a semicolon
        CREATE TRIGGER greet AFTER INSERT ON users BEGIN
          UPDATE users SET name = CASE WHEN 1 THEN name || ';' END WHERE id = new.id; SELECT 1;
        END; ${add("a;b")}`);
      deepEqual(await names(db), ["a;b;"]);
      await rejects(connection.query("PRAGMA busy_timeout = 1; DELETE FROM users"), { code: "command-rejected" });
      await rejects(db.query("PRAGMA busy_timeout = 1"), /would differ/);
      throws(() => db.connect({ readonly: true } as object), { code: "bad-option" });
    }));

  it("never joins a callback's transaction", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const work = () =>
        db
          .connect()
          .query(add("a"))
          .then(() => Promise.reject(new Error("undo")));
      await rejects(db.transaction(work), /undo/);
      deepEqual(await names(db), ["a"]);
    }));

  it("rebuilds a table with foreign keys off on all members, and only for itself", () =>
    withDatabase({ migrations }, async ({ dbs }) => {
      const connection = dbs[0].connect();
      await connection.exec(`${add("a")}; INSERT INTO posts VALUES (1); PRAGMA foreign_keys = OFF; BEGIN;
        PRAGMA foreign_keys = ON; CREATE TABLE next (id INTEGER PRIMARY KEY, name); INSERT INTO next SELECT id, name FROM users;
        DROP TABLE users; ALTER TABLE next RENAME TO users; COMMIT`);
      deepEqual((await connection.query("PRAGMA foreign_keys")).rows, [{ foreign_keys: 0 }]);
      for (const db of dbs) deepEqual(await column(db, "SELECT author FROM posts"), [1]);
      await rejects(dbs[1].query("INSERT INTO posts VALUES (2)"), /FOREIGN KEY/);
      await connection.exec("PRAGMA foreign_keys = ON; DELETE FROM users");
      deepEqual(await column(dbs[2], "SELECT author FROM posts"), []);
    }));

  const ENDINGS = {
    "`OR ROLLBACK`": "INSERT OR ROLLBACK INTO users (name) VALUES ('a')",
    "a failed commit": "INSERT INTO posts VALUES (99); COMMIT",
    "its limit": `SELECT 1 /* ${"x".repeat(16 * 2 ** 20)} */`,
    "its deadline": "",
  };
  for (const [ending, script] of Object.entries(ENDINGS))
    it(`fails every statement until ROLLBACK after ${ending}`, () =>
      withDatabase(alone, async ({ sim, dbs: [db] }) => {
        const connection = db.connect({ transactionTimeoutMs: 1_000 });
        await connection.exec(`BEGIN; ${add("a")}`);
        await (script === "" ? sim.sleep(1_100) : rejects(connection.exec(script)));
        for (const sql of [
          add("b"),
          "SELECT 1",
          "COMMIT",
          "BEGIN",
          "SAVEPOINT s",
          "PRAGMA foreign_keys = OFF",
          add("b"),
        ])
          await rejects(connection.query(sql), /send ROLLBACK/);
        await rejects(connection.batch([[add("b")]]), /send ROLLBACK/);
        await db.query(add("other"), [], { timeoutMs: 200 });
        await connection.exec(`ROLLBACK; ${add("c")}`);
        deepEqual(await names(db), ["other", "c"]);
      }));

  it("fails the calls that wait behind a BEGIN that fails", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const [holder, connection] = [db.connect(), db.connect()];
      await holder.query("BEGIN");
      const calls = [connection.query("BEGIN", [], { timeoutMs: 100 }), connection.query(add("half"))];
      await Promise.all(calls.map((call) => rejects(call, /writer lock/)));
      await holder.close();
      await connection.query(add("later"));
      deepEqual(await names(db), ["later"]);
    }));

  it("that is read-only sends no command, whatever a statement starts with", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const connection = db.connect({ readOnly: true });
      const { position } = await db.query(add("a"));
      const readOnly = { details: { reason: "not-allowed", sqliteCode: "SQLITE_READONLY" } };
      for (const sql of [
        `WITH x AS (SELECT 1) ${add("b")}`,
        "/* SELECT */ DELETE FROM users",
        "DROP TABLE posts",
        "REINDEX",
      ]) {
        await rejects(connection.query(sql), readOnly);
        await rejects(connection.batch([[sql]]), readOnly);
        await connection.query("SAVEPOINT s");
        await rejects(connection.query(sql), readOnly);
        await connection.query("RELEASE s");
      }
      deepEqual((await connection.batch([["SELECT name FROM users"]]))[0]?.rows, [{ name: "a" }]);
      equal(db.group.position, position);
    }));
});

describe("a result", () => {
  it("has declared types, and tells integers from reals, wherever it ran", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const options = { types: true, arrays: true };
      const inserted = await db.query("INSERT INTO users VALUES (7, 'a', 2) RETURNING id, score", [], options);
      deepEqual([inserted.rows, inserted.lastInsertRowid], [[[7n, 2]], 7]);
      const sql = "SELECT id, score, 1.5, 3 FROM users";
      const results = [await db.query(sql, [], options), await db.transaction((tx) => tx.query(sql, [], options))];
      for (const { rows, declaredTypes } of results)
        deepEqual([rows, declaredTypes], [[[7n, 2, 1.5, 3n]], ["INTEGER", "REAL", null, null]]);
      const { columns, declaredTypes } = await db.query("SELECT name FROM users WHERE 0", [], { types: true });
      deepEqual([columns, declaredTypes], [["name"], ["TEXT"]]);
    }));

  it("of a batch names the statement that failed", () =>
    withDatabase(alone, async ({ dbs: [db] }) => {
      const batch = [[add("a")], [add("b")], [add("a")]] as const;
      const failed = { details: { reason: "unique", sqliteCode: "SQLITE_CONSTRAINT_UNIQUE", statement: 2 } };
      await rejects(db.batch(batch), failed);
      await db.transaction((tx) => rejects(tx.batch(batch), failed));
    }));
});

it("a prompt can tell that its line ends inside a comment", () => {
  const lines = ["SELECT 1; /* not yet:\n", "/*/", "/* done */\n", "SELECT '/*'\n", "-- /*\n"];
  deepEqual(lines.map(endsInComment), [true, true, false, false, false]);
});
