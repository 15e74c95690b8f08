// The part of `fetch` that a client needs, directly on sockets. `node:http` would take most of the CPU time of a lone call.
import { createConnection, isIP, type Socket } from "node:net";
import type { Fetch, HttpResponse } from "../gateways.ts";
import { type ResponseEvents, type ResponseHead, ResponseParser } from "./response-parser.ts";

/** Below the five seconds after which a Node server closes an idle connection. */
const IDLE_MS = 4_000;
const IDLE_CONNECTIONS_MAX = 256;

/** A URL with its idle connections, which all clients share. They do not keep the process alive. */
interface Target {
  readonly url: string;
  /** The request from its path to its `host` header. */
  readonly start: string;
  readonly idle: Connection[];
  connections: number;
}

const targets = new Map<string, Target>();

export const httpFetch: Fetch = async (url, { method, headers, body, signal }) => {
  const connection = targets.get(url)?.idle.pop() ?? (await connect(url));
  let head = `${method} ${connection.target.start}content-length: ${Buffer.byteLength(body)}\r\n`;
  for (const name of Object.keys(headers)) head += `${name}: ${headers[name]}\r\n`;
  return await new Promise((resolve, reject) => {
    const response = new IncomingResponse(connection, resolve, reject);
    connection.send(`${head}\r\n${body}`, response);
    signal.onabort = () => connection.abort(response);
    if (signal.aborted) connection.abort(response);
  });
};

async function connect(url: string): Promise<Connection> {
  const { protocol, hostname, host: authority, port, pathname, search } = new URL(url);
  const host = hostname.replace(/^\[|\]$/g, "");
  // TLS is slow to load, and Jest has no `import()`.
  const tls =
    protocol === "https:" ? (process.getBuiltinModule?.("node:tls") ?? (await import("node:tls"))) : undefined;
  const socket =
    tls?.connect({ host, port: Number(port || 443), ...(isIP(host) === 0 && { servername: host }) }) ??
    createConnection({ host, port: Number(port || 80) });
  const start = `${pathname}${search} HTTP/1.1\r\nhost: ${authority}\r\n`;
  const target = targets.get(url) ?? { url, start, idle: [], connections: 0 };
  targets.set(url, target);
  return new Connection(target, socket, tls === undefined ? "connect" : "secureConnect");
}

/** Carries one request at a time. */
class Connection {
  readonly target: Target;
  readonly socket: Socket;
  #response: IncomingResponse | undefined;
  /** The first request waits here, so that no token is written before the server's certificate is verified. */
  #unsent: string | undefined = "";
  #idleMs = IDLE_MS;

  constructor(target: Target, socket: Socket, readyEvent: string) {
    this.target = target;
    this.socket = socket;
    target.connections++;
    socket.setNoDelay(true).setKeepAlive(true, 1_000).setTimeout(IDLE_MS);
    socket.once(readyEvent, () => {
      socket.write(this.#unsent ?? "");
      this.#unsent = undefined;
    });
    socket.on("data", (bytes: Buffer) => this.#onData(bytes));
    socket.on("timeout", () => this.#response === undefined && this.#close());
    socket.on("error", (error) => this.#close(error));
    socket.on("end", () => (this.#response?.parser.endsWithConnection ? this.#response.onEnd(false) : this.#close()));
    socket.on("close", () => {
      this.#close();
      if (--target.connections === 0) targets.delete(target.url);
    });
  }

  send(request: string, response: IncomingResponse): void {
    this.#response = response;
    if (this.#unsent === undefined) this.socket.ref().write(request);
    else this.#unsent = request;
  }

  /** Does nothing once the response is complete, because the connection may be carrying another one. */
  abort(response: IncomingResponse): void {
    if (response === this.#response) this.#close();
  }

  /** @param keepAlive - the header in which a server can announce its idle timeout */
  release(isReusable: boolean, keepAlive: string): void {
    const { socket, target } = this;
    this.#response = undefined;
    const idleMs = Math.min(IDLE_MS, 1_000 * (Number(/timeout=(\d+)/.exec(keepAlive)?.[1] ?? Infinity) - 1));
    // A server that answers before it has the whole request may never read the rest.
    if (!isReusable || idleMs <= 0 || socket.writableLength > 0 || target.idle.length >= IDLE_CONNECTIONS_MAX)
      return this.#close();
    if (idleMs !== this.#idleMs) socket.setTimeout(idleMs);
    this.#idleMs = idleMs;
    socket.unref().resume();
    target.idle.push(this);
  }

  #onData(bytes: Buffer): void {
    if (this.#response === undefined) return this.#close();
    try {
      this.#response.parser.push(bytes);
    } catch (error) {
      this.#close(error);
    }
  }

  #close(error?: unknown): void {
    const at = this.target.idle.indexOf(this);
    if (at >= 0) this.target.idle.splice(at, 1);
    this.#response?.fail(error ?? Object.assign(new Error("the connection was closed"), { code: "ECONNRESET" }));
    this.#response = undefined;
    this.socket.destroy();
  }
}

class IncomingResponse implements HttpResponse, ResponseEvents {
  readonly parser = new ResponseParser(this);
  status = 0;
  headers!: ResponseHead;
  readonly #connection: Connection;
  readonly #resolve: (response: HttpResponse) => void;
  readonly #reject: (error: unknown) => void;
  readonly #chunks: Buffer[] = [];
  #isComplete = false;
  #error: unknown;
  /** Set while the reader waits for more. */
  #wake: (() => void) | undefined;

  constructor(connection: Connection, resolve: (response: HttpResponse) => void, reject: (error: unknown) => void) {
    this.#connection = connection;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  get body(): HttpResponse["body"] {
    const read = async (): Promise<{ value: Buffer | undefined }> => {
      while (this.#chunks.length === 0 && !this.#isComplete) await this.#untilMore();
      return { value: this.#chunks.length > 0 ? Buffer.concat(this.#chunks.splice(0)) : undefined };
    };
    return { getReader: () => ({ read }) };
  }

  async text(): Promise<string> {
    while (!this.#isComplete) await this.#untilMore();
    return String(this.#chunks.length === 1 ? this.#chunks[0] : Buffer.concat(this.#chunks));
  }

  onHead(head: ResponseHead): void {
    this.status = head.status;
    this.headers = head;
    this.#resolve(this);
  }

  onBody(bytes: Buffer): void {
    // A watch must not receive faster than the application reads.
    if (this.#chunks.push(bytes) > 1 && this.#wake === undefined) this.#connection.socket.pause();
    this.#wakeReader();
  }

  onEnd(isReusable: boolean): void {
    this.#isComplete = true;
    this.#connection.release(isReusable, this.headers.get("keep-alive") ?? "");
    this.#wakeReader();
  }

  fail(error: unknown): void {
    this.#error = error;
    this.#reject(error);
    this.#wakeReader();
  }

  #untilMore(): Promise<void> {
    if (this.#error !== undefined) throw this.#error;
    this.#connection.socket.resume();
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  #wakeReader(): void {
    this.#wake?.();
    this.#wake = undefined;
  }
}
