/**
 * A connection to a database, as a client of libsql's protocol: through a node's operator socket, or through a gateway.
 */
import { LIMITS, withAnySignal } from "../../env/index.ts";
import { CliFailure, EXIT, wrongUsage } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import type { SqlOptions } from "../commands/sql.ts";
import { operateNode } from "../send-admin-task.ts";
import { tokensOf } from "../serve/serve-settings.ts";

/** Asks a gateway to reject writes, whatever the token allows. */
const READ_ONLY_HEADER = "mosaik-read-only";
const HTTP_MS = 60_000;
const EXIT_CODES: Readonly<Record<string, number>> = {
  OUTCOME_UNKNOWN: EXIT.unknown,
  RESULT_UNAVAILABLE: EXIT.unknown,
  BATON_INVALID: EXIT.unknown,
};

const HINTS: Readonly<Record<string, string>> = {
  SQLITE_READONLY: ": pass `--write`, and use a token that may write",
  SQLITE_TOOBIG:
    ". Split a transaction of over 16 MiB into several. To load a dump, run it in `sqlite3`, and pass that file to `mosaik restore`",
};

const TOO_LARGE = {
  code: "SQLITE_TOOBIG",
  message: `a SQL request may have at most ${LIMITS.sqlRequestBytesMax} bytes: split it`,
};

type WireValue = { readonly type: string; readonly value?: string | number; readonly base64?: string };
export type SqlValue = null | number | bigint | string | Uint8Array;

export interface SqlAnswer {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly SqlValue[])[];
  readonly changes: number;
}

export const NO_ANSWER: SqlAnswer = { columns: [], rows: [], changes: 0 };

/** `failedIndex` is the number of statements if the commit has failed. */
type BatchAnswer =
  | { readonly answers: readonly SqlAnswer[] }
  | { readonly error: unknown; readonly failedIndex: number };

interface WireResult {
  readonly cols: readonly { readonly name: string }[];
  readonly rows: readonly WireValue[][];
  readonly affected_row_count: number;
}

/** Sends the body of a pipeline request, and returns that of the response. */
type Transport = (body: string, baseUrl: string | undefined) => Promise<string>;

export class RemoteConnection {
  readonly mayWrite: boolean;
  isInTransaction = false;
  /** A request has failed as a whole, so the connection's state is unknown, and nothing more may be sent. */
  isBroken = false;
  readonly #transport: Transport;
  #baton: string | null = null;
  #baseUrl: string | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(call: CliCall<SqlOptions>, database: string) {
    const { url, write } = call.values;
    this.mayWrite = write === true;
    this.#transport = url === undefined ? viaSocket(call, database) : viaGateway(call, url, database);
  }

  /** @throws `CliFailure` */
  async execute(sql: string, isLast: boolean): Promise<SqlAnswer> {
    const requests = [{ type: "execute", stmt: { sql } }, { type: "get_autocommit" }];
    const [executed, state] = await this.#send(isLast ? [...requests, { type: "close" }] : requests);
    this.isInTransaction = state?.response?.is_autocommit === false;
    if (executed.type !== "ok") throw failureOf(executed.error);
    return answerOf(executed.response.result);
  }

  /** Runs statements as one write. Never rejects. */
  async batch(statements: readonly string[]): Promise<BatchAnswer> {
    try {
      const [{ error, response }] = await this.#send([{ type: "mosaik_batch", statements }]);
      if (error !== undefined) throw failureOf(error);
      if (response.error !== undefined) return { error: failureOf(response.error), failedIndex: response.statement };
      return { answers: response.results.map(answerOf) };
    } catch (error) {
      return { error, failedIndex: statements.length };
    }
  }

  /** Keeps the connection from expiring. Never rejects. */
  async keepAlive(): Promise<void> {
    if (this.#baton !== null) await this.#send([]).catch(() => undefined);
  }

  /** Never rejects. */
  async close(): Promise<void> {
    if (this.#baton !== null) await this.#send([{ type: "close" }]).catch(() => undefined);
  }

  // biome-ignore lint/suspicious/noExplicitAny: the JSON of libsql's protocol
  #send(requests: readonly object[]): Promise<any[]> {
    const sending = this.#last.then(async () => {
      if (this.isBroken)
        throw new CliFailure(EXIT.unreachable, "closed", "the connection was lost, so the statement was not sent");
      const body = JSON.stringify({ baton: this.#baton, requests });
      if (Buffer.byteLength(body) > LIMITS.sqlRequestBytesMax) throw failureOf(TOO_LARGE);
      this.isBroken = true;
      const reply = JSON.parse(await this.#transport(body, this.#baseUrl));
      if (!Array.isArray(reply.results)) throw failureOf(reply);
      [this.#baton, this.#baseUrl, this.isBroken] = [reply.baton, reply.base_url ?? undefined, false];
      return reply.results;
    });
    this.#last = sending.catch(() => undefined);
    return sending;
  }
}

function viaSocket(call: CliCall<SqlOptions>, group: string): Transport {
  return async (body) => {
    const chunks: Uint8Array[] = [];
    for await (const chunk of operateNode(call, { task: call.values.write ? "write-sql" : "read-sql", group, body }))
      chunks.push(chunk);
    return Buffer.concat(chunks).toString();
  };
}

function viaGateway({ settings, signals, values }: CliCall<SqlOptions>, url: string, database: string): Transport {
  if (!/^https?:\/\/[^@?#]+$/.test(url) || !URL.canParse(url))
    throw wrongUsage("`--url` must be a gateway's URL without a password or a query, such as `http://127.0.0.1:8080`");
  const [token] = tokensOf(settings, "MOSAIK_SQL_TOKEN");
  const headers = {
    authorization: `Bearer ${token}`,
    "content-type": "application/json",
    ...(!values.write && { [READ_ONLY_HEADER]: "1" }),
  };
  const first = `${url.replace(/\/?$/, "/")}${encodeURIComponent(database)}/`;
  const exitCode = values.write ? EXIT.unknown : EXIT.unreachable;
  return async (body, baseUrl = first) => {
    const timeout = AbortSignal.timeout(settings.hasTimeout ? settings.timeoutMs : HTTP_MS);
    try {
      return await withAnySignal([signals.asked, timeout], async (signal) => {
        const response = await fetch(`${baseUrl}v3/pipeline`, {
          method: "POST",
          headers,
          body,
          signal,
          redirect: "error",
        });
        const text = await response.text();
        if (/^\{"(baton|message)":/.test(text)) return text;
        throw new Error(`status ${response.status}, from a server that has no databases`);
      });
    } catch (error) {
      const { message, cause } = error as Error & { readonly cause?: NodeJS.ErrnoException };
      const wasSent = !["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN"].includes(cause?.code ?? "");
      throw new CliFailure(
        wasSent ? exitCode : EXIT.unreachable,
        "no-gateway",
        `the gateway did not answer: ${cause?.code ?? message}`,
      );
    }
  };
}

function failureOf({ code, message }: { readonly code: string; readonly message: string }): CliFailure {
  return new CliFailure(EXIT_CODES[code] ?? EXIT.no, code, `${message}${HINTS[code] ?? ""}`);
}

function answerOf(result: WireResult | number): SqlAnswer {
  if (typeof result === "number") return { ...NO_ANSWER, changes: result };
  const { cols, rows, affected_row_count: changes } = result;
  return { columns: cols.map(({ name }) => name), rows: rows.map((row) => row.map(cellOf)), changes };
}

function cellOf({ type, value, base64 = "" }: WireValue): SqlValue {
  if (type === "blob") return Buffer.from(base64, "base64");
  if (type === "integer") return Number.isSafeInteger(Number(value)) ? Number(value) : BigInt(value as string);
  return value ?? null;
}
