/** A server of libsql's protocol for one stream at a time. It knows nothing about transactions. */
import type { Libsql } from "../../../../src/sqlite/index.ts";
import {
  type BatchResult,
  type CursorLine,
  decodeValue,
  encodeValue,
  type Reply,
  type WireBatch,
  type WireRequest,
  type WireResult,
  type WireStatement,
} from "../hrana.ts";
import { failureOf } from "../recorder.ts";
import type { Condition, Connection, SqlFailure } from "../types.ts";
import type { Sqlite } from "./sqlite.ts";

type Body = { batch: WireBatch } | { requests: WireRequest[] };

export class ReferenceLibsql implements Libsql {
  readonly url = "http://reference.invalid";
  readonly #texts = new Map<number | undefined, string>();
  readonly #sqlite: Sqlite;
  readonly #connection: Connection;

  constructor(sqlite: Sqlite, connection: Connection) {
    this.#sqlite = sqlite;
    this.#connection = connection;
  }

  async fetch(_url: unknown, init?: RequestInit): Promise<Response> {
    this.#sqlite.bindsFloats = true;
    const body: Body = JSON.parse(init?.body as string);
    if ("batch" in body) {
      const lines = [{}, ...linesOf(await this.#runBatch(body.batch))];
      return new Response(lines.map((line) => JSON.stringify(line)).join("\n"));
    }
    const results: Reply[] = [];
    for (const request of body.requests)
      results.push(await this.#answer(request).catch((error) => ({ error: errorOf(error) })));
    return Response.json({ results });
  }

  async #answer(request: WireRequest): Promise<Reply> {
    switch (request.type) {
      case "execute":
        return { response: { result: await this.#execute(request.stmt) } };
      case "batch":
        return { response: { result: await this.#runBatch(request.batch) } };
      case "describe":
        return { response: { result: { cols: this.#sqlite.describe(request.sql).map((name) => ({ name })) } } };
      case "get_autocommit":
        return { response: { is_autocommit: !this.#connection.isInTransaction } };
      case "sequence":
        await this.#connection.exec(request.sql);
        return {};
      case "store_sql":
        this.#texts.set(request.sql_id, request.sql);
        return {};
      case "close":
        await this.#connection.close();
        return {};
    }
  }

  async #execute({ sql, sql_id: id, args, named_args: named = [] }: WireStatement): Promise<WireResult> {
    const params =
      args?.map(decodeValue) ?? Object.fromEntries(named.map(({ name, value }) => [name, decodeValue(value)]));
    const table = await this.#connection.query(sql ?? this.#texts.get(id)!, params);
    return {
      cols: table.columns.map((name) => ({ name })),
      rows: table.rows.map((row) => row.map(encodeValue)),
      affected_row_count: table.changes,
      last_insert_rowid: String(table.lastInsertRowid),
    };
  }

  async #runBatch({ steps }: WireBatch): Promise<BatchResult> {
    const result: BatchResult = { step_results: steps.map(() => null), step_errors: steps.map(() => null) };
    const holds = (condition: Condition): boolean => {
      switch (condition.type) {
        case "ok":
          return result.step_results[condition.step] !== null;
        case "error":
          return result.step_errors[condition.step] !== null;
        case "not":
          return !holds(condition.cond);
        case "and":
          return condition.conds.every(holds);
        case "or":
          return condition.conds.some(holds);
        case "is_autocommit":
          return !this.#connection.isInTransaction;
      }
    };
    for (const [at, { condition, stmt }] of steps.entries()) {
      if (condition && !holds(condition)) continue;
      try {
        result.step_results[at] = await this.#execute(stmt);
      } catch (error) {
        result.step_errors[at] = errorOf(error);
      }
    }
    return result;
  }
}

/** Shortens the code, because the protocol has only SQLite's primary codes. */
function errorOf(error: unknown): SqlFailure {
  const { code, message } = failureOf(error);
  return { code: code.split("_", 2).join("_"), message };
}

function* linesOf({ step_results: results, step_errors: errors }: BatchResult): Generator<CursorLine> {
  for (const [step, result] of results.entries()) {
    const error = errors[step];
    if (error) yield { type: "step_error", step, error };
    if (result === null) continue;
    const { cols, rows, ...counts } = result;
    yield { type: "step_begin", step, cols };
    for (const row of rows) yield { type: "row", row };
    yield { type: "step_end", ...counts };
  }
}
