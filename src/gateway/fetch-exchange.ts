import { NEEDS_HEADER } from "../collections/index.ts";
import { onceAborted, wrongCall } from "../env/index.ts";
import type { Exchange } from "./open-request.ts";
import { followServer } from "./server-shutdown.ts";

/** What a response buffers before its writer has to wait, like a socket. */
const BUFFER_BYTES = 64 * 1024;
/**
 * A call may wait longer than Bun's default idle timeout. Afterwards the default returns, or a stalled reader would
 * delay `server.stop()`.
 */
const BUN_IDLE_SECONDS = { max: 255, default: 10 } as const;

/** Connects the gateway to a `Request` and a `Response`. */
export class FetchExchange implements Exchange {
  readonly authorization: string | undefined;
  readonly needs: string | undefined;
  readonly contentLength: number;
  readonly isServerClosing?: () => boolean;
  readonly #request: Request;
  readonly #resolve: (response: Response) => void;
  readonly #bun: { timeout?(request: Request, seconds: number): void } | undefined;
  #head: ResponseInit = {};
  /** The body of a watch or of a large reply. */
  #stream: ReadableStreamDefaultController<Uint8Array> | undefined;
  #hasResponded = false;
  #isEnded = false;
  #isClosed = false;
  #onClose: (() => void) | undefined;
  #stopListening: (() => void) | undefined;
  readonly #writers: (() => void)[] = [];

  /** @param context - Bun's server, or the bindings of `@hono/node-server`. Anything else is ignored */
  constructor(request: Request, context: unknown, resolve: (response: Response) => void) {
    this.#request = request;
    this.#resolve = resolve;
    this.authorization = request.headers.get("authorization") ?? undefined;
    this.needs = request.headers.get(NEEDS_HEADER) ?? undefined;
    this.contentLength = Number(request.headers.get("content-length") ?? 0);
    const server = Object(context);
    this.#bun = typeof server.requestIP === "function" ? server : undefined;
    this.#bun?.timeout?.(request, BUN_IDLE_SECONDS.max);
    if (server.incoming?.socket && server.outgoing)
      this.isServerClosing = followServer(server.incoming, server.outgoing);
  }

  read(onChunk: (chunk: Uint8Array) => void, onEnd: () => void): void {
    if (this.#request.bodyUsed)
      throw wrongCall("request", "the application has already read the body: mount the gateway before that middleware");
    const reader = this.#request.body?.getReader();
    // The rest of a rejected body is left to the server, because cancelling it would reset the connection before the
    // client has read why.
    const readAll = async (): Promise<void> => {
      while (!this.#isEnded) {
        const next = await reader?.read();
        if (next === undefined || next.done) return onEnd();
        onChunk(next.value);
      }
    };
    readAll().catch(() => this.destroy());
  }

  start(status: number, headers: Readonly<Record<string, string>>): void {
    this.#head = { status, headers: this.isServerClosing?.() ? { ...headers, connection: "close" } : headers };
  }

  write(text: string): Promise<void> | undefined {
    if (this.#isEnded) return undefined;
    this.#stream ??= this.#respondWithStream();
    const bytes = Buffer.from(text);
    for (let at = 0; at < bytes.length; at += BUFFER_BYTES) this.#stream.enqueue(bytes.subarray(at, at + BUFFER_BYTES));
    return (this.#stream.desiredSize ?? 0) > 0 ? undefined : new Promise((resume) => this.#writers.push(resume));
  }

  end(text: string): void {
    if (this.#isEnded) return;
    const isShort = this.#stream === undefined && text.length <= BUFFER_BYTES;
    if (isShort) this.#respond(text);
    const drained = isShort ? undefined : this.write(text);
    this.#isEnded = true;
    if (drained === undefined) this.#close();
    else void drained.then(() => this.#close());
  }

  destroy(): void {
    this.#stream?.error(new Error("the mosaik gateway has dropped a response that its client did not read in time"));
    this.#forgetStream();
  }

  onClose(callback: () => void): void {
    this.#onClose = callback;
    this.#stopListening = onceAborted(this.#request.signal, () => this.#close());
  }

  #respond(body: string | ReadableStream<Uint8Array> | null, head = this.#head): void {
    this.#hasResponded = true;
    this.#resolve(new Response(body, head));
  }

  #respondWithStream(): ReadableStreamDefaultController<Uint8Array> {
    let stream!: ReadableStreamDefaultController<Uint8Array>;
    const body = new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          stream = controller;
        },
        pull: () => this.#resumeWriters(),
        cancel: () => this.#forgetStream(),
      },
      { highWaterMark: BUFFER_BYTES, size: ({ length }) => length },
    );
    this.#respond(body);
    return stream;
  }

  /** A stream that has failed or was cancelled cannot be closed. */
  #forgetStream(): void {
    this.#stream = undefined;
    this.#close();
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isEnded = this.#isClosed = true;
    // A handler cannot close its connection. Like a reset, this status leaves open whether the calls were applied.
    if (!this.#hasResponded) this.#respond(null, { status: 502, headers: { connection: "close" } });
    this.#bun?.timeout?.(this.#request, BUN_IDLE_SECONDS.default);
    this.#stream?.close();
    this.#stopListening?.();
    this.#resumeWriters();
    this.#onClose?.();
  }

  #resumeWriters(): void {
    for (const resume of this.#writers.splice(0)) resume();
  }
}
