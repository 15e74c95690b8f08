import { badOption, type ErrorCode, type OneOrMore } from "../env/index.ts";
import type { CallAnswer, Failure } from "./protocol.ts";
import type { GatewayClientOptions } from "./types.ts";
import { type ClientEnv, ignore, nowMs } from "./waits.ts";

/** The part of `fetch` that a client uses. */
export type Fetch = (
  url: string,
  init: { method: string; headers: Record<string, string>; body: string; redirect: "manual"; signal: AbortSignal },
) => Promise<HttpResponse>;

export interface HttpResponse {
  readonly status: number;
  readonly headers: { get(name: string): string | null };
  readonly body: { getReader(): { read(): Promise<{ value?: Uint8Array | undefined }> } } | null;
  text(): Promise<string>;
}

type OnReply = (bytes: number) => void;

/** What came of one request. */
export interface GatewayReply {
  readonly history?: string;
  readonly answers?: readonly CallAnswer[];
  /** The open response to a watch. */
  readonly response?: HttpResponse;
  /** The whole request failed. */
  readonly error?: Failure;
  /** A different gateway, or a later attempt, may succeed. */
  readonly mayRetry?: boolean;
}

/** Workers, locks and watches wait without a limit, so an outage is logged once after this time. */
const WARN_AFTER_MS = 15_000;
/** Matches the system call, code and message of errors that occur before a request can be sent. */
const NOT_CONNECTED =
  /^connect |^\S+ \w*(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|CERT|UNABLE_TO_|CONNECT_TIMEOUT)|:wrong version number:/;
/** A reply of unknown length may be this long. */
const REPLY_BYTES_MAX = 2 ** 22;
/** A proxy sends these statuses with its own body. */
const PROXY_CODES: Readonly<Record<number, ErrorCode>> = { 401: "not-allowed", 403: "not-allowed", 413: "too-large" };

export function noReply(reason: string, mayHaveArrived?: boolean, cause?: unknown): GatewayReply {
  const outcome = mayHaveArrived ? "unknown" : "not-applied";
  return {
    error: { code: "group-offline", message: `no gateway answered: ${reason}`, outcome, cause },
    mayRetry: true,
  };
}

/** Makes single requests, and remembers which URL works. */
export class Gateways {
  readonly urls: readonly string[];
  /** How far the gateways' clocks are ahead of this host's, to within a second. */
  #skewMs = 0;
  readonly #env: ClientEnv;
  readonly #token: GatewayClientOptions["token"];
  readonly #fetch: Fetch;
  #warnAtMs: number | undefined;
  #turn: number | undefined;

  constructor(env: ClientEnv, url: OneOrMore<string>, token: GatewayClientOptions["token"], send: Fetch) {
    this.urls = [url].flat().map((one) => `${one}`.trim());
    if (
      this.urls.length === 0 ||
      !this.urls.every((one) => /^https?:\/\/[^/@,]+(\/|$)/i.test(one) && URL.canParse(one))
    ) {
      throw badOption("url", "must be one or more http or https URLs without credentials");
    }
    this.#token = typeof token === "function" ? token : checkToken(token);
    this.#env = env;
    this.#fetch = send;
  }

  /** Selects the URL. It is drawn on first use, because workerd allows no randomness while a module loads. */
  get turn(): number {
    this.#turn ??= this.#env.random.below(this.urls.length);
    return this.#turn;
  }

  get isFailing(): boolean {
    return this.#warnAtMs !== undefined;
  }

  /** What the gateways' clocks showed this long ago, in whole milliseconds. */
  timeAgo(ms: number): number {
    return Math.floor(this.#env.clock.wallMs() + this.#skewMs - ms);
  }

  /** Moves to the next URL, once for all the requests that failed in this turn. */
  moveOn(turn: number): void {
    if (turn === this.#turn) this.#turn++;
  }

  /**
   * Never rejects.
   *
   * @param count - the number of calls, or 0 for a watch
   * @param onReply - called with the reply's length when it starts to arrive
   */
  async post(body: string, count: number, signal: AbortSignal, onReply?: OnReply): Promise<GatewayReply> {
    const reply = await this.#request(body, count, signal, onReply);
    const atMs = nowMs(this.#env);
    this.#warnAtMs = reply.mayRetry ? (this.#warnAtMs ?? atMs + WARN_AFTER_MS) : undefined;
    if (atMs >= (this.#warnAtMs ?? Infinity)) {
      this.#warnAtMs = Infinity;
      this.#env.warn?.(`requests keep failing, so check the URLs and the servers: ${reply.error?.message}`);
    }
    return reply;
  }

  async #request(body: string, count: number, signal: AbortSignal, onReply?: OnReply): Promise<GatewayReply> {
    const url = this.urls[this.turn % this.urls.length] as string;
    // `fetch` must not be called as a method.
    const send = this.#fetch;
    let token = this.#token;
    try {
      if (typeof token === "function") token = checkToken(await token());
      signal.throwIfAborted();
    } catch (cause) {
      return noReply("the `token` function failed", false, cause);
    }
    try {
      const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
      const response = await send(url, { method: "POST", headers, body, redirect: "manual", signal });
      const { status } = response;
      if (count === 0 && response.headers.get("mosaik-watch")) return { response };
      if (status === 200) onReply?.(Number(response.headers.get("content-length") ?? REPLY_BYTES_MAX));
      const reply = await response.text().then(JSON.parse).catch(ignore);
      if (status === 200 && reply?.answers?.length === count && reply.answers.every(Boolean)) {
        this.#skewMs = Date.parse(response.headers.get("date") ?? "") - this.#env.clock.wallMs() || 0;
        return reply;
      }
      // A proxy's error may look like ours, but only ours proves that the request had no effect.
      const isOurs =
        status === 503
          ? /^(group-offline|overloaded|closed)$/.test(reply?.error?.code)
          : status >= 400 && status < 500 && /^[a-z]+-[a-z]+$/.test(reply?.error?.code);
      if (isOurs) return { error: { ...reply.error, outcome: "not-applied" }, mayRetry: status === 503 };
      const message = `got HTTP status ${status}`;
      const code = PROXY_CODES[status];
      return code
        ? { error: { code, message, outcome: "not-applied" } }
        : noReply(message, status < 300 || status >= 499);
    } catch (error) {
      // Only the code is kept, because the error of a custom `fetch` may contain the token.
      const { cause, code, name } = Object(error);
      const reason = cause?.code ?? code ?? name;
      const { syscall, message } = cause ?? Object(error);
      return noReply(reason, !NOT_CONNECTED.test(`${syscall} ${reason} ${message}`));
    }
  }
}

function checkToken(token: unknown): string {
  // A token from a file usually ends with a line break.
  if (typeof token === "string" && /^[ -~]+$/.test(token.trim())) return token.trim();
  throw badOption("token", token ? "must be a string of printable ASCII characters" : "is empty: is its variable set?");
}
