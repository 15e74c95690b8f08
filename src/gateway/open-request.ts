import { type Env, LIMITS, type MosaikError, mosaikError, type Timer } from "../env/index.ts";
import type { SqlRoute } from "./sql-routes.ts";

/** A chunk of a body costs this much besides its bytes. */
const CHUNK_BYTES = 256;
/**
 * A quarter of the gateway's memory is divided among its requests, so that large ones cannot keep out the renewal of a
 * lease.
 */
const OWN_BYTES = LIMITS.remoteBufferedBytesMax / 4 / LIMITS.remoteRequestsMax;
const SERVER_CHECK_MS = 1_000;

/** The limits of one kind of request, and the memory that those of a gateway use. */
export interface RequestBudget {
  bytes: number;
  readonly bytesMax: number;
  readonly bodyBytesMax: number;
  readonly parsedBytesMax: number;
  /** How often each byte of a body counts. */
  readonly bodyCopies: number;
}

export function createBudgets(): Readonly<Record<"calls" | "sql", RequestBudget>> {
  const { remoteBufferedBytesMax: calls, sqlBufferedBytesMax: sql } = LIMITS;
  return {
    calls: {
      bytes: 0,
      bytesMax: calls,
      bodyBytesMax: LIMITS.remoteRequestBytesMax,
      parsedBytesMax: calls / 2,
      bodyCopies: 1,
    },
    // A SQL request keeps its bytes, its text and its values until it has run.
    sql: {
      bytes: 0,
      bytesMax: sql,
      bodyBytesMax: LIMITS.sqlRequestBytesMax,
      parsedBytesMax: (3 * sql) / 8,
      bodyCopies: 3,
    },
  };
}

/** One HTTP request and its response, without the socket. */
export interface Exchange {
  readonly authorization: string | undefined;
  /** The value of `NEEDS_HEADER`. */
  readonly needs?: string | undefined;
  /** Set for a request to a database. */
  readonly sql?: SqlRoute | undefined;
  /** The announced size of the body, or 0. */
  readonly contentLength: number;
  /** True while the HTTP server waits for its last requests. Absent if the server is unknown. */
  readonly isServerClosing?: () => boolean;
  /** Passes on the body's chunks, and then calls `onEnd`. */
  read(onChunk: (chunk: Uint8Array) => void, onEnd: () => void): void;
  start(status: number, headers: Readonly<Record<string, string>>): void;
  /** @returns a promise if the client is behind. It resolves once more may be written, or the response has closed */
  write(text: string): Promise<void> | undefined;
  end(text: string): void;
  /** Closes the connection, and drops what is unsent. */
  destroy(): void;
  /** Calls `callback` once, when the response has been sent or the connection has closed. */
  onClose(callback: () => void): void;
}

/**
 * The resources of one request: its share of the gateway's memory, its time limit, and the signal that ends its waits.
 */
export class OpenRequest {
  readonly exchange: Exchange;
  readonly budget: RequestBudget;
  readonly #env: Env;
  #bytes = 0;
  #timer: Timer | undefined;
  #serverCheck: Timer | undefined;
  /** Created on first use, because most requests never wait. */
  #interruption: AbortController | undefined;
  #interruptedBy: (() => unknown) | undefined;
  #failArrival: ((error: unknown) => void) | undefined;

  constructor(env: Env, exchange: Exchange, budget: RequestBudget) {
    this.#env = env;
    this.exchange = exchange;
    this.budget = budget;
  }

  /** Aborts when the client has left, or the gateway or its HTTP server closes. */
  get interruption(): AbortSignal {
    if (this.#interruption === undefined) {
      this.#interruption = new AbortController();
      this.#checkServer();
    }
    if (this.#interruptedBy !== undefined) this.#interruption.abort();
    return this.#interruption.signal;
  }

  /** @param errorOf - the error of a request that is still arriving */
  interrupt(errorOf: () => unknown): void {
    this.#interruptedBy = errorOf;
    this.#failArrival?.(errorOf());
    this.#interruption?.abort();
  }

  /** Waits for a step of the request's arrival, unless it is interrupted. */
  async whileArriving<T>(step: Promise<T>): Promise<T> {
    try {
      return await new Promise<T>((resolve, reject) => {
        this.#failArrival = reject;
        step.then(resolve, reject);
        if (this.#interruptedBy !== undefined) reject(this.#interruptedBy());
      });
    } finally {
      this.#failArrival = undefined;
    }
  }

  /** @throws `too-large`, `overloaded` */
  async readBody(): Promise<Buffer> {
    const { bodyBytesMax, bodyCopies } = this.budget;
    if (this.exchange.contentLength > bodyBytesMax) throw this.#tooLarge();
    let chunks: Uint8Array[] | undefined = [];
    let bytes = 0;
    let timedBytes: number = LIMITS.remoteRequestBytesMax;
    const read = (resolve: () => void, reject: (error: unknown) => void): void =>
      this.exchange.read((chunk) => {
        if (chunks === undefined) return;
        bytes += chunk.length;
        // A large SQL request needs no faster link than any other request.
        if (bytes > timedBytes) {
          timedBytes += LIMITS.remoteRequestBytesMax;
          this.startTimeLimit();
        }
        if (bytes > bodyBytesMax) reject(this.#tooLarge());
        else if (this.tryHold(bodyCopies * chunk.length + CHUNK_BYTES)) chunks.push(chunk);
        else reject(gatewayFull());
      }, resolve);
    try {
      await this.whileArriving(new Promise<void>(read));
      const [first] = chunks;
      return chunks.length === 1 && Buffer.isBuffer(first) ? first : Buffer.concat(chunks);
    } finally {
      chunks = undefined;
    }
  }

  /**
   * Closes the connection unless the client has done its part in time, which is to send the request or to read the
   * reply.
   */
  startTimeLimit(): void {
    this.#timer?.cancel();
    this.#timer = this.#env.after(LIMITS.remoteArrivalMs, () => this.exchange.destroy());
  }

  stopTimeLimit(): void {
    this.#timer?.cancel();
  }

  /**
   * @param share - how much of the gateway's memory may be in use afterwards.
   * @returns false if it has no room
   */
  tryHold(bytes: number, share = 3 / 4): boolean {
    if (this.#bytes + bytes > OWN_BYTES && this.budget.bytes + bytes > share * this.budget.bytesMax) return false;
    this.hold(bytes);
    return true;
  }

  /** @param bytes - negative to free some */
  hold(bytes: number): void {
    this.#bytes += bytes;
    this.budget.bytes += bytes;
  }

  release(): void {
    this.stopTimeLimit();
    this.#serverCheck?.cancel();
    this.hold(-this.#bytes);
  }

  #tooLarge(): MosaikError {
    const subject = this.exchange.sql === undefined ? "a request" : "a SQL request";
    return mosaikError("too-large", `${subject} may have at most ${this.budget.bodyBytesMax} bytes: split it`);
  }

  #checkServer(): void {
    if (this.exchange.isServerClosing === undefined || this.#interruptedBy !== undefined) return;
    if (this.exchange.isServerClosing()) this.#interruption?.abort();
    else this.#serverCheck = this.#env.after(SERVER_CHECK_MS, () => this.#checkServer());
  }
}

export function gatewayFull(): MosaikError {
  const text = "this gateway has too many open requests, or they take too much memory: retry later";
  return mosaikError("overloaded", text, { outcome: "not-applied" });
}
