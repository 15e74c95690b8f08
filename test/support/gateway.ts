/** The real gateway without sockets, for tests on virtual time. */
import { GatewayCore } from "../../src/gateway/core.ts";
import type { GatewayOptions } from "../../src/gateway/index.ts";

export { GatewayCore };

/** What a socket buffers before its writer has to wait. */
const BUFFER_BYTES = 64 * 1024;

// Node loads this class on first use, which must not happen during a simulation.
const { Headers } = globalThis;

/** @param Core - that of a release, for a group of that release */
export function simulatedGateway(
  options: GatewayOptions,
  Core = GatewayCore,
): { fetch: typeof fetch; close(): Promise<void> } {
  const core = new Core(options);
  return { fetch: (_url, init) => exchangeWith(core, init ?? {}), close: () => core.close() };
}

export type Fetch = typeof fetch;

export function headersOf(fields: Record<string, string>): Headers {
  return new Headers(fields);
}

/** The value of a `Date` header. */
export function httpDateOf(wallMs: number): string {
  return new Date(wallMs).toUTCString();
}

export function wallMsOf(headers: Headers): number {
  return Date.parse(headers.get("date") ?? "");
}

/** A response with only the members that the client reads. */
export function responseOf(body: ReadableStream<Uint8Array>, status: number, fields: Record<string, string>): Response {
  const text = async (): Promise<string> => {
    const chunks = [];
    for await (const chunk of body) chunks.push(chunk);
    return Buffer.concat(chunks).toString();
  };
  const json = async (): Promise<unknown> => JSON.parse(await text());
  return { ok: status === 200, status, headers: new Headers(fields), body, text, json } as Response;
}

function exchangeWith(core: GatewayCore, { body, headers, signal }: RequestInit): Promise<Response> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const bytes = Buffer.from((body ?? "") as string);
    const writers: (() => void)[] = [];
    let [isClosed, onClose] = [false, (): void => {}];
    let output: ReadableStreamDefaultController<Uint8Array>;
    const pull = (): void => {
      for (const resume of writers.splice(0)) resume();
    };
    const close = (): void => {
      isClosed = true;
      signal?.removeEventListener("abort", destroy);
      pull();
      onClose();
    };
    const destroy = (): void => {
      if (isClosed) return;
      const reason = signal?.reason ?? new TypeError("the connection was reset");
      output.error(reason);
      reject(reason);
      close();
    };
    const start = (controller: typeof output): void => {
      output = controller;
    };
    const stream = new ReadableStream(
      { start, pull, cancel: close },
      { highWaterMark: BUFFER_BYTES, size: ({ length }) => length },
    );
    const write = (text: string): Promise<void> | undefined => {
      if (isClosed || text === "") return undefined;
      output.enqueue(Buffer.from(text));
      return (output.desiredSize ?? 0) > 0 ? undefined : new Promise((resume) => writers.push(resume));
    };
    signal?.addEventListener("abort", destroy);
    void core.handle({
      authorization: new Headers(headers).get("authorization") ?? undefined,
      needs: new Headers(headers).get("mosaik-needs") ?? undefined,
      contentLength: bytes.length,
      read: (onChunk, onEnd) => {
        onChunk(bytes);
        onEnd();
      },
      start: (status, fields) => {
        const date = httpDateOf(core.env.clock.wallMs());
        if (!isClosed) resolve(responseOf(stream, status, { ...fields, date }));
      },
      write,
      end: (text) => {
        if (isClosed) return;
        void write(text);
        output.close();
        close();
      },
      destroy,
      onClose: (callback) => {
        onClose = callback;
      },
    });
  });
}
