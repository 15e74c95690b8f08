import { EventEmitter, once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { Certificate } from "../../support/access/authority.ts";

export interface SeenRequest {
  readonly method: string;
  readonly path: string;
  readonly authorization: string | undefined;
  readonly body: string;
}

/** A `body` that is no text is sent as JSON. */
export type Reply = { readonly status?: number; readonly headers?: Record<string, string>; readonly body?: unknown };

/** An HTTP server on 127.0.0.1 that remembers its requests and can go away. It emits `request` for each. */
export abstract class LoopbackServer extends EventEmitter implements AsyncDisposable {
  readonly requests: SeenRequest[] = [];
  /** `down` resets each connection and `silent` never answers. The port stays taken, so no other test gets it. */
  state: "up" | "down" | "silent" = "up";
  /** Answers in place of the server, where it returns a reply. */
  override: ((request: SeenRequest) => Reply | undefined) | undefined;
  readonly #server: Server;
  readonly #scheme: string;

  protected constructor(certificate: Certificate | undefined) {
    super();
    this.#scheme = certificate === undefined ? "http" : "https";
    this.#server =
      certificate === undefined ? createServer() : createTlsServer({ cert: certificate.pem, key: certificate.keyPem });
    this.#server.on(
      "request",
      (request, response) => void this.#serve(request, response).catch(() => response.destroy()),
    );
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get origin(): string {
    return `${this.#scheme}://127.0.0.1:${this.port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), "close");
  }

  protected async listen(): Promise<this> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return this;
  }

  protected abstract reply(request: SeenRequest): Promise<Reply>;

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "", url: path = "", headers } = request;
    const seen = { method, path, authorization: headers.authorization, body: await text(request) };
    this.requests.push(seen);
    this.emit("request", seen);
    if (this.state === "down") response.destroy();
    if (this.state !== "up") return;
    const { status = 200, body = "", ...reply } = this.override?.(seen) ?? (await this.reply(seen));
    response.writeHead(status, reply.headers).end(typeof body === "string" ? body : JSON.stringify(body));
  }
}
