// libsql's protocol, as plain JSON. `test:tools` runs its real clients.
// biome-ignore-all lint/suspicious/noExplicitAny: replies are JSON
import { deepEqual, doesNotMatch, doesNotReject, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { SeededRandom } from "../../../src/env/index.ts";
import { SQL_ENDPOINT, type SqlEndpoint, type SqlRequest } from "../../../src/operate/index.ts";
import { type Database, libsqlOf } from "../../../src/sqlite/index.ts";
import { column, withDatabase } from "./kit.ts";
import { byRole } from "./member-kit.ts";

const migrations = ["CREATE TABLE t (n INTEGER UNIQUE)"];
const alone = { migrations, members: 1 };
const CLOSE = { type: "close" };
const STORE = { type: "store_sql", sql_id: 1, sql: "SELECT 1" };
const execute = (sql: string) => ({ type: "execute", stmt: { sql } });
const add = (n: number): string => `INSERT INTO t VALUES (${n})`;
const numbers = (db: Database) => column(db, "SELECT n FROM t ORDER BY n");

function serverOf(db: Database) {
  const endpoint: SqlEndpoint = Reflect.get(libsqlOf(db), SQL_ENDPOINT);
  return async (body: unknown, changes: Partial<SqlRequest> = {}): Promise<any> => {
    const request = { path: "pipeline", body: JSON.stringify(body), caller: "ada", isReadOnly: false } as const;
    const { status, text } = await endpoint.serve({ ...request, ...changes });
    const reply = JSON.parse(text);
    return { ...reply, status, codes: reply.results?.map(({ error }: any) => error?.code ?? "ok") };
  };
}

/** As libsql's clients send it. */
function batchOf(statements: readonly string[]) {
  const after = (step: number) => ({ type: "ok", step });
  const steps = ["BEGIN IMMEDIATE", ...statements, "COMMIT"].map((sql, at) => ({
    stmt: { sql },
    condition: at === 0 ? null : after(at - 1),
  }));
  const fallback = { stmt: { sql: "ROLLBACK" }, condition: { type: "not", cond: after(steps.length - 1) } };
  return { type: "batch", batch: { steps: [...steps, fallback] } };
}

it("`fetch` works in a simulation", () =>
  doesNotReject(
    withDatabase(alone, async ({ dbs: [db] }) => {
      const libsql = libsqlOf(db);
      const body = JSON.stringify({ requests: [execute(add(1)), CLOSE] });
      const response = await libsql.fetch(`${libsql.url}/v3/pipeline`, { method: "POST", body });
      const { results }: any = await response.json();
      equal(results[0].response.result.affected_row_count, 1);
    }),
  ));

it("closing a stream ends its transaction, and the next stream inherits no pragma", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const post = serverOf(db);
    await post({ requests: [...["PRAGMA foreign_keys = OFF", "BEGIN", add(1)].map(execute), CLOSE] });
    await db.query(add(2), [], { timeoutMs: 500 });
    const { results } = await post({ requests: [execute("PRAGMA foreign_keys"), CLOSE] });
    deepEqual([results[0].response.result.rows[0][0].value, await numbers(db)], ["1", [2]]);
  }));

it("each kind of value comes back as it was sent", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const args = [
      { type: "null" },
      { type: "integer", value: "-9223372036854775808" },
      { type: "float", value: 1.5 },
      { type: "float", value: 2 },
      { type: "text", value: 'é"\n' },
      { type: "blob", base64: "AP8" },
    ];
    const requests = [{ type: "execute", stmt: { sql: "SELECT ?, ?, ?, ?, ?, ?", args } }, CLOSE];
    const { baton, results } = await serverOf(db)({ requests });
    deepEqual([baton, results[0].response.result.rows], [null, [args]]);
  }));

it("a client's batch is one command of any length, and names the step that failed", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const post = serverOf(db);
    const failed = await post({ requests: [batchOf([add(1), add(1), add(2)]), CLOSE] });
    const errors = failed.results[0].response.result.step_errors.map((error: any) => error?.code);
    deepEqual([errors.indexOf("SQLITE_CONSTRAINT"), await numbers(db)], [2, []]);
    const before = db.group.position;
    await post({ requests: [batchOf(Array.from({ length: 1_200 }, (_, n) => add(n))), CLOSE] });
    deepEqual([db.group.position - before, (await numbers(db)).length], [1, 1_200]);
  }));

it("a baton works once, and only for its caller, and a wrong one runs nothing", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const post = serverOf(db);
    const { baton } = await post({ requests: [execute("BEGIN"), execute(add(1))] });
    const rest = { baton, requests: [execute(add(2)), execute("COMMIT")] };
    const wrong = [
      await post(rest, { caller: "bob" }),
      await post(rest, { isReadOnly: true }),
      await post({ ...rest, baton: "" }),
      await serverOf(db)(rest),
    ];
    deepEqual([await numbers(db), (await post(rest)).codes], [[], ["ok", "ok"]]);
    wrong.push(await post({ baton, requests: [execute(add(3))] }));
    for (const { status, code, message } of wrong) {
      deepEqual([status, code], [400, "BATON_INVALID"]);
      doesNotMatch(message, /rolled back/);
    }
    deepEqual(await numbers(db), [1, 2]);
  }));

it("the statements behind a BEGIN that fails do not commit one by one", () =>
  withDatabase(alone, async ({ sim, dbs: [db] }) => {
    const holder = db.connect();
    await holder.query("BEGIN");
    const replying = serverOf(db)({ requests: ["BEGIN", add(1), "COMMIT", add(2)].map(execute) });
    for (let seconds = 0; seconds < 11; seconds++) await holder.query("SELECT 1").then(() => sim.sleep(1_000));
    await holder.close();
    deepEqual((await replying).codes, ["SQLITE_BUSY", "SQLITE_BUSY", "SQLITE_BUSY", "ok"]);
    deepEqual(await numbers(db), [2]);
  }));

it("a commit whose outcome is unknown does not look like one that may be repeated", () =>
  withDatabase({ migrations }, async (cluster) => {
    const { 0: leader, 1: first, 2: second } = byRole(cluster);
    const post = serverOf(leader.db);
    const { baton } = await post({ requests: [execute("BEGIN"), execute(add(1))] });
    for (const { node } of [first, second]) node.pause();
    const [committed, batched] = await Promise.all([
      post({ baton, requests: [execute("COMMIT"), execute("COMMIT")] }),
      post({ requests: [execute(add(2)), CLOSE] }),
    ]);
    deepEqual([...committed.codes, batched.codes[0]], Array(3).fill("OUTCOME_UNKNOWN"));
  }));

it("a script that has committed a statement does not fail with `SQLITE_BUSY`", () =>
  withDatabase(alone, async ({ sim, dbs: [db] }) => {
    const holder = db.connect();
    const sql = Array.from({ length: 20 }, (_, n) => add(n)).join(";");
    const replying = serverOf(db)({ requests: [{ type: "sequence", sql }] });
    while ((await numbers(db)).length === 0) await sim.sleep(1);
    await holder.query("BEGIN");
    for (let seconds = 0; seconds < 11; seconds++) await holder.query("SELECT 1").then(() => sim.sleep(1_000));
    deepEqual((await replying).codes, ["SQLITE_ABORT"]);
    await holder.close();
  }));

it("the requests behind a script that stopped before its `BEGIN` write nothing", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const statements = [add(1), "ROLLBACK", add(2)].map((sql) => ({ type: "execute", stmt: { sql } }));
    await serverOf(db)({ requests: [{ type: "sequence", sql: "SELECT nothing; BEGIN" }, ...statements, CLOSE] });
    deepEqual(await numbers(db), [2]);
  }));

it("stored texts and errors cannot multiply a request, and one caller cannot use up the room of others", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const post = serverOf(db);
    const store = { type: "store_sql", sql_id: 1, sql: `SELECT :${"a".repeat(1_000_000)}` };
    const use = { type: "execute", stmt: { sql_id: 1, named_args: [{ name: "b", value: { type: "null" } }] } };
    const { codes, results } = await post({ requests: [store, ...Array(26).fill(use), CLOSE] });
    deepEqual([codes[26], results[1].error.message.length], ["SQLITE_TOOBIG", 500]);
    for (let count = 0; count < 8; count++) await post({ requests: [store] });
    const stored = [
      await post({ requests: [store] }),
      await post({ requests: [store] }, { caller: "bob" }),
      await post({ requests: [store, CLOSE] }),
    ];
    deepEqual(
      stored.map(({ codes }) => codes[0]),
      ["SQLITE_BUSY", "ok", "ok"],
    );
  }));

it("open streams are bounded for each caller, and expire", () =>
  withDatabase(alone, async ({ sim, dbs: [db] }) => {
    const post = serverOf(db);
    const { baton } = await post({ requests: [execute("BEGIN"), execute(add(1))] });
    for (let count = 1; count < 256; count++) equal((await post({ requests: [STORE] })).status, 200);
    const statuses = [
      await post({ requests: [] }),
      await post({ requests: [] }, { caller: "bob" }),
      await post({ requests: [execute("SELECT 1"), CLOSE] }),
    ].map(({ status }) => status);
    deepEqual(statuses, [503, 200, 200]);
    await sim.sleep(31_000);
    equal((await post({ baton, requests: [execute("COMMIT")] })).code, "BATON_INVALID");
    deepEqual([(await post({ requests: [] })).status, await numbers(db)], [200, []]);
  }));

it("an idle stream outside of a transaction stays open until its place is needed", () =>
  withDatabase(alone, async ({ sim, dbs: [db] }) => {
    const post = serverOf(db);
    const batons: string[] = [];
    for (let count = 0; count < 256; count++) batons.push((await post({ requests: [] })).baton);
    await sim.sleep(600_000);
    equal((await post({ requests: [] })).status, 200);
    const statusOf = async (baton?: string) => (await post({ baton, requests: [execute("SELECT 1")] })).status;
    deepEqual([await statusOf(batons[0]), await statusOf(batons[1])], [400, 200]);
  }));

/** Opens streams in each of the states that decide which one is evicted. Each method returns the baton. */
function streamsOf(db: Database) {
  const post = serverOf(db);
  const send = async (body: object, changes?: Partial<SqlRequest>): Promise<string> => {
    const { status, baton } = await post({ requests: [], ...body }, changes);
    equal(status, 200);
    return baton;
  };
  const left = { signal: AbortSignal.abort() };
  return {
    post,
    send,
    abandoned: (body = {}) => send(body, left),
    reused: async (caller = "ada") => send({ baton: await send({}, { caller }) }, { caller }),
  };
}

it("at the limit, streams are evicted in order: abandoned, idle for 30 seconds, never reused", () =>
  withDatabase(alone, async ({ sim, dbs: [db] }) => {
    // Using a baton changes its stream's rank, so each count of evictions needs its own server.
    for (let evictions = 0; evictions <= 6; evictions++) {
      const { post, send, abandoned, reused } = streamsOf(db);
      const [idleReused, idleUnused] = [await reused(), await send({})];
      await sim.sleep(31_000);
      const kept = [await reused(), await send({ requests: [STORE] })];
      kept.push(await send({ requests: [execute("BEGIN")] }));
      const unused = [await send({}), await send({})];
      const lost = [await abandoned({ baton: await send({}) }), await abandoned()];
      const order = [...lost, idleUnused, idleReused, ...unused];
      for (let count = order.length + kept.length; count < 256 + evictions; count++) await reused();
      if (evictions === order.length) equal((await post({ requests: [] })).status, 503);
      const statuses = [];
      for (const baton of [...order, ...kept]) statuses.push((await post({ baton, requests: [CLOSE] })).status);
      deepEqual(
        statuses,
        [...order, ...kept].map((_, at) => (at < evictions ? 400 : 200)),
      );
    }
  }));

// `@libsql/client` stores a transaction's first statement in the request that has its `BEGIN`.
it("transactions that time out before they start do not lock their caller out", () =>
  withDatabase(alone, async ({ sim, dbs: [db] }) => {
    const { post, send } = streamsOf(db);
    const requests = [STORE, execute("BEGIN IMMEDIATE")];
    const baton = await send({ requests: [execute("BEGIN IMMEDIATE")] }, { caller: "bob" });
    const timeout = new AbortController();
    const waiting = Array.from({ length: 256 }, () => send({ requests }, { signal: timeout.signal }));
    await sim.sleep(500);
    timeout.abort();
    await Promise.all(waiting);
    await send({ baton, requests: [CLOSE] }, { caller: "bob" });
    const { status, codes } = await post({ requests });
    deepEqual([status, codes], [200, ["ok", "ok"]]);
  }));

it("a caller evicts the streams of others only at the server's limit", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const { post, send, reused } = streamsOf(db);
    const [older, newer] = [await send({}), await send({})];
    for (let count = 0; count < 256; count++) await reused("bob");
    equal((await post({ requests: [] }, { caller: "bob" })).status, 503);
    for (let count = 258; count < 1_025; count++) await reused(`caller ${count % 4}`);
    deepEqual(
      [(await post({ baton: older, requests: [] })).code, (await post({ baton: newer, requests: [] })).status],
      ["BATON_INVALID", 200],
    );
  }));

it("damaged requests get an answer, and none lets a reader send a command", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const post = serverOf(db);
    const random = new SeededRandom(1);
    const requests = [
      { type: "store_sql", sql_id: 1, sql: "INSERT INTO t VALUES (:n)" },
      { type: "execute", stmt: { sql_id: 1, named_args: [{ name: "n", value: { type: "integer", value: "1" } }] } },
      batchOf(["SAVEPOINT s", "WITH a AS (SELECT 1) DELETE FROM t"]),
      { type: "sequence", sql: `PRAGMA foreign_keys = off; BEGIN EXCLUSIVE; ${add(1)}; COMMIT` },
      { type: "describe", sql: "DROP TABLE t" },
      CLOSE,
    ];
    const oddities = [null, -1, 0.5, 1e300, "", "ok", "'", "/*", "?99999", "__proto__", [], [[]], {}, true];
    const damaged = (value: unknown): unknown => {
      if (random.chance(1, 40)) return random.pick(oddities);
      if (typeof value === "string" && random.chance(1, 10)) return value.slice(0, random.below(value.length + 1));
      if (typeof value !== "object" || value === null) return value;
      if (Array.isArray(value)) return value.map(damaged);
      return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, damaged(one)]));
    };
    const { position } = db.group;
    const seen = new Set<unknown>();
    for (let round = 0; round < 200; round++) {
      const { code, codes = [code] } = await post(damaged({ requests }), { isReadOnly: true });
      for (const one of codes) seen.add(one);
    }
    ok(seen.has("SQLITE_READONLY") && seen.has("SQLITE_ERROR") && !seen.has("SQLITE_INTERNAL"), [...seen].join());
    equal(db.group.position, position);
  }));

it("clients that leave while their `BEGIN` waits or runs hold up nobody", () =>
  withDatabase(alone, async ({ sim, dbs: [db] }) => {
    const post = serverOf(db);
    const { baton } = await post({ requests: [execute("BEGIN")] });
    const left = new AbortController();
    const requests = [execute("BEGIN"), execute(add(1))];
    const abandoned = [1, 2, 3].map(() => post({ requests }, { signal: left.signal }));
    await sim.sleep(1_000);
    left.abort();
    // A gateway that closes aborts them too, and its clients can retry this error elsewhere.
    for (const { results } of await Promise.all(abandoned)) equal(results[0].error.code, "SQLITE_BUSY");
    // The holder's client leaves too, without its next baton.
    const last = await post({ baton, requests: [execute(add(2))] }, { signal: left.signal });
    await db.query(add(3), [], { timeoutMs: 500 });
    equal((await post({ baton: last.baton, requests: [execute("COMMIT")] })).code, "BATON_INVALID");
    deepEqual(await numbers(db), [3]);
  }));

it("ANALYZE and VACUUM succeed alone, in a batch and in a script, but not for a reader", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const send = serverOf(db);
    for (const [at, sql] of ["ANALYZE", "VACUUM", "PRAGMA incremental_vacuum(5)"].entries()) {
      const script = { type: "sequence", sql: `${sql}; SELECT 1` };
      const requests = [execute(sql), script, batchOf([sql, add(at)]), { type: "describe", sql }, CLOSE];
      const reader = await send({ requests }, { isReadOnly: true });
      const code = sql === "VACUUM" ? "SQLITE_READONLY" : "SQLITE_AUTH";
      deepEqual(
        [...reader.codes.slice(0, 2), reader.results[2].response.result.step_errors[1].code],
        [code, code, code],
      );
      const writer = await send({ requests });
      deepEqual(writer.codes, ["ok", "ok", "ok", "ok", "ok"]);
      equal(writer.results[3].response.result.is_readonly, false);
    }
    deepEqual(await numbers(db), [0, 1, 2]);
  }));
