/** What libsql calls a stream: a connection, and the texts that its client has stored. */
import { type Env, LIMITS, mosaikError, type Wait } from "../../env/index.ts";
import { rejection } from "../calls/results.ts";
import type { ConnectionHandle } from "../connection/connection.ts";
import { controlOf, endsInTransaction, isOwnPragma, statementsOf } from "../connection/control-statements.ts";

import { firstWordsOf, parameterNamesOf } from "../text/index.ts";
import { type BatchStepOutcome, failedIndexOf, runSteps, type StepRunner } from "./batch.ts";
import {
  codeOf,
  columnsText,
  type EncodedResult,
  encodeResult,
  errorText,
  type JsonFields,
  listOf,
  malformed,
  resultText,
  type Statement,
  type StoredText,
  sqlOf,
  statementOf,
  stepsOf,
} from "./messages.ts";

const OPTIONS = { arrays: true, types: true } as const;
/** No further statement of a request runs once its results have this size. */
const REPLY_CHARACTERS_MAX = 32 * 1_024 * 1_024;
/** Of the stored texts that one request uses, each as often as it is named. */
const USED_CHARACTERS_MAX = LIMITS.sqlRequestBytesMax;
/** A stored text counts this much besides its length. */
const TEXT_CHARACTERS = 128;
/** A large batch gets more time, because a timeout would not stop it, and would only hide its outcome. */
const MS_PER_STATEMENT = 0.5;

/** The room for stored texts that several streams share. */
export interface TextBudget {
  characters: number;
}

export class Stream implements StepRunner {
  isClosed = false;
  /**
   * The first request has run nothing, because this member has no quorum. Another member may get that request, so
   * nothing more may run here.
   */
  unavailable: { readonly cause: unknown } | undefined;
  readonly #env: Env;
  readonly #connection: ConnectionHandle;
  readonly #texts = new Map<unknown, string>();
  readonly #budgets: readonly TextBudget[];
  readonly #isOnline: () => boolean;
  #requestCount = 0;
  #mayHaveRun = false;
  #usedCharacters = 0;
  #replyCharacters = 0;
  /**
   * A `BEGIN` of this request has failed, so the statements up to its `COMMIT` or `ROLLBACK` must not commit one by
   * one.
   */
  #failedBegin: { readonly cause: unknown } | undefined;
  /** Of this request. Its signal ends only a wait for the writer lock. */
  #wait: Wait = {};

  constructor(env: Env, connection: ConnectionHandle, budgets: readonly TextBudget[], isOnline: () => boolean) {
    this.#isOnline = isOnline;
    this.#env = env;
    this.#connection = connection;
    this.#budgets = budgets;
  }

  get isInTransaction(): boolean {
    return this.#connection.isInTransaction;
  }

  /** This stream holds nothing that other streams could be waiting for. */
  get isIdle(): boolean {
    return !this.isInTransaction && this.#texts.size === 0;
  }

  /**
   * Runs all requests, even after an error.
   *
   * @returns the JSON of each result
   */
  async pipeline(requests: readonly JsonFields[], wait: Wait): Promise<string[]> {
    this.#startRequest(wait);
    const results: string[] = [];
    for (const request of requests) {
      try {
        const fields = await this.#answer(request);
        results.push(`{"type":"ok","response":{"type":"${request["type"]}"${fields && `,${fields}`}}}`);
      } catch (error) {
        results.push(`{"type":"error","error":${errorText(error)}}`);
      }
    }
    return results;
  }

  /**
   * Runs a request of Hrana 1, and closes the stream.
   *
   * @returns the JSON of the response
   * @throws the request's error
   */
  async runOnce(request: JsonFields, wait: Wait): Promise<string> {
    this.#startRequest(wait);
    try {
      return `{${await this.#answer(request)}}`;
    } finally {
      await this.close();
    }
  }

  /** @returns the lines of JSON */
  async cursor(batch: unknown, wait: Wait): Promise<string[]> {
    this.#startRequest(wait);
    try {
      return (await runSteps(this, stepsOf(batch, this.#textOf))).flatMap(entriesOf);
    } catch (error) {
      return [`{"type":"error","error":${errorText(error)}}`];
    }
  }

  async execute({ sql, params, wantsRows }: Statement): Promise<EncodedResult> {
    const control = controlOf(sql);
    const type = control?.type;
    const isBegin = !this.isInTransaction && (type === "begin" || type === "savepoint");
    const options = isBegin ? { ...OPTIONS, signal: this.#wait.signal } : OPTIONS;
    this.#checkMayRun(type);
    try {
      const result = await this.#track(this.#connection.query(sql, params, options), !isOwnPragma(control));
      return this.#count(await encodeResult(this.#env, result, wantsRows));
    } catch (error) {
      // The client is still there if the gateway is closing.
      const isInterrupted = isBegin && this.#wait.signal?.aborted === true && error === this.#wait.signal.reason;
      const cause = isInterrupted
        ? rejection("conflict", "database is locked: the wait was interrupted", "SQLITE_BUSY")
        : error;
      if (isBegin) this.#failedBegin = { cause };
      throw cause;
    }
  }

  async executeAll(statements: readonly Statement[], isReadOnly: boolean): Promise<EncodedResult[]> {
    this.#checkMayRun(undefined);
    const pairs = statements.map(({ sql, params }) => [sql, params] as const);
    const encoded: EncodedResult[] = [];
    for (const [at, result] of (await this.#track(this.#connection.batchAs(isReadOnly, pairs, OPTIONS))).entries())
      encoded.push(this.#count(await encodeResult(this.#env, result, statements[at]?.wantsRows === true)));
    return encoded;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    for (const id of this.#texts.keys()) this.#forget(id);
    // Between its calls, a connection holds nothing but a transaction.
    if (this.isInTransaction) await this.#connection.close();
  }

  #startRequest(wait: Wait): void {
    this.#wait = wait;
    this.#requestCount++;
    this.#replyCharacters = this.#usedCharacters = 0;
    this.#failedBegin = undefined;
  }

  readonly #textOf: StoredText = (id) => {
    const text = this.#texts.get(id);
    this.#usedCharacters += text?.length ?? 0;
    if (this.#usedCharacters <= USED_CHARACTERS_MAX) return text;
    throw rejection("too-large", "this request has too much SQL: split it");
  };

  /** @returns the fields of the response */
  async #answer(request: JsonFields): Promise<string> {
    if (this.isClosed) throw malformed("the stream was closed earlier in this request");
    switch (request["type"]) {
      case "execute":
        return `"result":${resultText(await this.execute(statementOf(request["stmt"], this.#textOf)))}`;
      case "batch":
        return `"result":${batchText(await runSteps(this, stepsOf(request["batch"], this.#textOf)))}`;
      case "mosaik_batch":
        return this.#runCompactBatch(listOf(request["statements"], "statements"));
      case "sequence":
        return this.#runScript(sqlOf(request, this.#textOf)).then(() => "");
      case "describe":
        return `"result":${await this.#describe(sqlOf(request, this.#textOf))}`;
      case "store_sql":
        return this.#store(request);
      case "close_sql":
        return this.#forget(request["sql_id"]);
      case "get_autocommit":
        return `"is_autocommit":${!this.isInTransaction}`;
      case "close":
        return this.close().then(() => "");
      default:
        throw malformed("a request has an unknown `type`");
    }
  }

  /**
   * Runs a transaction of `mosaik sql` as one write. In libsql's own `batch`, the steps and results of short statements
   * take several times the size of their SQL, so here a statement is a string, and a result without columns is its
   * number of changes.
   */
  async #runCompactBatch(statements: readonly unknown[]): Promise<string> {
    if (!statements.every((sql) => typeof sql === "string")) throw malformed("`statements` must hold only strings");
    this.#checkMayRun(undefined);
    const pairs = statements.map((sql) => [sql] as const);
    const timeoutMs = this.#connection.transactionTimeoutMs + Math.floor(MS_PER_STATEMENT * pairs.length);
    try {
      const results: (string | number)[] = [];
      for (const result of await this.#track(this.#connection.batch(pairs, { ...OPTIONS, timeoutMs }))) {
        if (result.columns?.length === 0) results.push(result.changes);
        else results.push(resultText(this.#count(await encodeResult(this.#env, result, true))));
      }
      return `"results":[${results.join(",")}]`;
    } catch (error) {
      return `"error":${errorText(error)},"statement":${failedIndexOf(error, pairs.length)}`;
    }
  }

  async #runScript(script: string): Promise<void> {
    this.#checkMayRun(undefined);
    try {
      await this.#track(this.#connection.exec(script));
    } catch (cause) {
      if (!this.isInTransaction && endsInTransaction(statementsOf(script))) this.#failedBegin = { cause };
      throw cause;
    }
  }

  /**
   * Awaits a call of the connection, and sets `unavailable`.
   *
   * @param isRun - false if the call cannot affect the database
   */
  async #track<T>(call: Promise<T>, isRun = true): Promise<T> {
    const isFirst = this.#requestCount === 1 && !this.#mayHaveRun;
    this.#mayHaveRun ||= isRun;
    try {
      return await call;
    } catch (cause) {
      if (isFirst && codeOf(cause) === "SQLITE_BUSY" && !this.#isOnline()) this.unavailable = { cause };
      throw cause;
    }
  }

  #checkMayRun(type: string | undefined): void {
    const failed = this.unavailable ?? this.#failedBegin;
    if (type === "commit" || type === "rollback") this.#failedBegin = undefined;
    if (failed !== undefined) throw failed.cause;
    if (this.#replyCharacters > REPLY_CHARACTERS_MAX && type !== "rollback")
      throw rejection(
        "too-large",
        "the results of this request are too large, so the statement did not run: read in pages",
      );
  }

  #count(result: EncodedResult): EncodedResult {
    this.#replyCharacters += result.length;
    return result;
  }

  async #describe(sql: string): Promise<string> {
    this.#checkMayRun(undefined);
    const described = await this.#track(this.#connection.describe(sql), false);
    const params = JSON.stringify(parameterNamesOf(sql).map((name) => ({ name: name ?? null })));
    const isExplain = firstWordsOf(sql, 1)[0] === "explain";
    const text = `{"params":${params},"cols":${columnsText(described)},"is_explain":${isExplain},"is_readonly":${described.isRead}}`;
    this.#replyCharacters += text.length;
    return text;
  }

  #store({ sql_id: id, sql }: JsonFields): string {
    if (!Number.isInteger(id) || typeof sql !== "string" || this.#texts.has(id))
      throw malformed("`store_sql` needs `sql`, and a `sql_id` that is not in use");
    if (this.#budgets.some(({ characters }) => characters < sql.length + TEXT_CHARACTERS)) {
      const facts = { outcome: "not-applied", hidden: { rejected: [] } } as const;
      throw mosaikError("overloaded", "this server has too much stored SQL: close some streams or texts", facts);
    }
    for (const budget of this.#budgets) budget.characters -= sql.length + TEXT_CHARACTERS;
    this.#texts.set(id, sql);
    return "";
  }

  #forget(id: unknown): string {
    const sql = this.#texts.get(id);
    if (sql !== undefined) for (const budget of this.#budgets) budget.characters += sql.length + TEXT_CHARACTERS;
    this.#texts.delete(id);
    return "";
  }
}

function batchText(outcomes: readonly BatchStepOutcome[]): string {
  const results = outcomes.map((one) => (one && "result" in one ? resultText(one.result) : "null"));
  const errors = outcomes.map((one) => (one && "error" in one ? errorText(one.error) : "null"));
  return `{"step_results":[${results.join(",")}],"step_errors":[${errors.join(",")}]}`;
}

function entriesOf(outcome: BatchStepOutcome, step: number): string[] {
  if (outcome === undefined) return [];
  if ("error" in outcome) return [`{"type":"step_error","step":${step},"error":${errorText(outcome.error)}}`];
  const { columns, rows, counts } = outcome.result;
  return [
    `{"type":"step_begin","step":${step},"cols":${columns}}`,
    ...rows.map((row) => `{"type":"row","row":${row}}`),
    `{"type":"step_end",${counts}}`,
  ];
}
