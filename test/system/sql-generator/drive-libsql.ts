/** Runs a session through libsql's protocol. */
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
} from "./hrana.ts";
import { failureOf, labelOf, READ_WATCHED, type Recorder, resultOf, scriptOf } from "./recorder.ts";
import type {
  Condition,
  Entry,
  LibsqlCall,
  LibsqlStep,
  Observation,
  Pipeline,
  SqlFailure,
  Statement,
  System,
} from "./types.ts";

export class LibsqlDriver {
  readonly #system: System;
  readonly #recorder: Recorder;
  #baton: string | null = null;
  #storedCount = 0;

  constructor(system: System, recorder: Recorder) {
    this.#system = system;
    this.#recorder = recorder;
  }

  async run(steps: LibsqlStep[]): Promise<void> {
    for (const step of steps) {
      if (step.do === "cursor") await this.#runCursor(step.entries);
      else if (step.do === "pipeline") await this.#runPipeline(step);
      else {
        if (step.how === "conflict") await this.#send([{ type: "execute", stmt: { sql: READ_WATCHED } }]);
        await this.#system.disturb(step.how);
      }
    }
    await this.#send([{ type: "close" }]);
  }

  async #runCursor(entries: Entry[]): Promise<void> {
    const [, ...lines] = await this.#post<CursorLine>("cursor", { batch: batchOf(entries) });
    const results: WireResult[] = [];
    const errors: SqlFailure[] = [];
    for (const line of lines) {
      if (line.type === "step_error") errors[line.step] = line.error;
      else if (line.type === "row") results.at(-1)!.rows.push(line.row);
      else if (line.type === "step_end") Object.assign(results.at(-1)!, line);
      else results[line.step] = { cols: line.cols, rows: [], affected_row_count: -1, last_insert_rowid: "" };
    }
    this.#recordBatch(entries, { step_results: results, step_errors: errors });
  }

  async #runPipeline({ calls, closes }: Pipeline): Promise<void> {
    const groups = calls.map((call) => this.#requestsOf(call));
    const requests = groups.flatMap<WireRequest>((group) => [...group, { type: "get_autocommit" }]);
    const replies = await this.#send(closes ? [...requests, { type: "close" }] : requests);
    for (const [at, call] of calls.entries()) {
      this.#recordCall(call, replies.splice(0, groups[at]!.length));
      this.#recorder.add({ what: "is_autocommit", value: replies.shift()?.response?.is_autocommit });
    }
  }

  #requestsOf(call: LibsqlCall): WireRequest[] {
    if (call.do === "script") return [{ type: "sequence", sql: scriptOf(call, this.#system) }];
    if (call.do === "batch") return [{ type: "batch", batch: batchOf(call.entries) }];
    const { sql } = call.statement;
    const args = argumentsOf(call.statement);
    const execute: WireRequest = { type: "execute", stmt: { sql, ...args } };
    // Python's and Rust's clients describe each statement first, and fetch rows only if it has columns.
    if (call.isDescribed) return [{ type: "describe", sql }, execute];
    if (!call.isStored) return [execute];
    const id = ++this.#storedCount;
    return [
      { type: "store_sql", sql, sql_id: id },
      { type: "execute", stmt: { sql_id: id, ...args } },
    ];
  }

  #recordCall(call: LibsqlCall, replies: Reply[]): void {
    const { response, error } = replies.at(-1)!;
    if (call.do === "script")
      return this.#recorder.add(observationOf(`sequence ${labelOf(call.statements)}`, null, error));
    if (call.do === "batch") {
      if (error) return this.#recorder.add(observationOf("batch", null, error));
      return this.#recordBatch(call.entries, response?.result as BatchResult);
    }
    const { sql } = call.statement;
    this.#recorder.add(observationOf(sql, response?.result as WireResult, error));
    if (call.isDescribed && !error) {
      const described = replies[0]?.response?.result as WireResult | undefined;
      this.#recorder.add({ what: `describe ${sql}`, value: described?.cols.map(({ name }) => name) });
    }
  }

  #recordBatch(entries: Entry[], { step_results: results, step_errors: errors }: BatchResult): void {
    const [batchError] = errors.filter(Boolean).map(failureOf);
    for (const [at, { statement }] of entries.entries())
      this.#recorder.add({ ...observationOf(statement.sql, results[at], errors[at]), batchError });
  }

  async #send(requests: WireRequest[]): Promise<Reply[]> {
    const [body] = await this.#post<{ results: Reply[] }>("pipeline", { requests });
    return body!.results;
  }

  async #post<Line>(path: string, fields: object): Promise<Line[]> {
    const { libsql } = this.#system;
    const body = JSON.stringify({ baton: this.#baton, ...fields });
    const response = await libsql.fetch(`${libsql.url}/v3/${path}`, { method: "POST", body });
    const text = (await response.text()).trim();
    if (!response.ok) throw new Error(`status ${response.status}: ${text}`);
    const lines = text.split("\n").map((line) => JSON.parse(line));
    this.#baton = lines[0].baton;
    return lines;
  }
}

function observationOf(what: string, result?: WireResult | null, error?: SqlFailure | null): Observation {
  if (error) return { what, error: failureOf(error) };
  if (!result) return { what };
  const table = {
    columns: result.cols.map(({ name }) => name),
    rows: result.rows.map((row) => row.map(decodeValue)),
    changes: result.affected_row_count,
    lastInsertRowid: result.last_insert_rowid,
  };
  return { what, value: resultOf(what, table, true) };
}

function argumentsOf({ params = [] }: Statement): WireStatement {
  if (Array.isArray(params)) return { args: params.map(encodeValue) };
  return { named_args: Object.entries(params).map(([name, value]) => ({ name, value: encodeValue(value) })) };
}

function batchOf(entries: Entry[]): WireBatch {
  const steps = entries.map(({ statement, condition }, at) => ({
    stmt: { sql: statement.sql, ...argumentsOf(statement) },
    condition: condition && at > 0 ? withIndexes(condition, at) : undefined,
  }));
  return { steps };
}

function withIndexes(condition: Condition, at: number): Condition {
  if ("step" in condition) return { ...condition, step: Math.max(0, at - condition.step) };
  if ("cond" in condition) return { ...condition, cond: withIndexes(condition.cond, at) };
  if ("conds" in condition) return { ...condition, conds: condition.conds.map((inner) => withIndexes(inner, at)) };
  return condition;
}
