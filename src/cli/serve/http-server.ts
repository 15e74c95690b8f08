import { once } from "node:events";
import { createServer, type RequestListener, type Server, type ServerOptions } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { endsWithin, LIMITS, realEnv } from "../../env/index.ts";
import { formatAddress } from "../../transport/index.ts";
import { EXIT } from "../cli-command.ts";
import { CliFailure } from "../cli-failure.ts";
import type { HttpEndpoint } from "./serve-settings.ts";

/** The time for the TLS handshake, for the headers, and for each 2 MiB of the body. */
const ARRIVAL_MS = 10_000;
/** Twice the gateway's limit of open requests, so that an overloaded server can still answer 503. */
const CONNECTIONS_MAX = 16_384;
/** How long requests in flight may delay a shutdown. This is the default timeout of a call. */
const DRAIN_MS = 10_000;
const DRAIN_CHECK_MS = 50;

const SERVER_OPTIONS = {
  headersTimeout: ARRIVAL_MS,
  requestTimeout: (1 + LIMITS.sqlRequestBytesMax / LIMITS.remoteRequestBytesMax) * ARRIVAL_MS,
  connectionsCheckingInterval: 2_000,
  // A load balancer answers 502 if it reuses a connection that we are closing, so it must time out first. Some wait for ten minutes.
  keepAliveTimeout: 620_000,
  // TCP probes free the connections of hosts that have vanished.
  keepAlive: true,
  keepAliveInitialDelay: 60_000,
};

/** The HTTP or HTTPS server of `mosaik serve`. */
export class HttpServer {
  readonly url: string;
  readonly #server: Server;
  /** Node's own list lacks the connections that are still in their TLS handshake. */
  readonly #sockets = new Set<Socket>();

  private constructor(server: Server, scheme: string) {
    const { address, port } = server.address() as AddressInfo;
    this.url = `${scheme}://${formatAddress(address, port)}/`;
    this.#server = server;
    server.maxConnections = CONNECTIONS_MAX;
    server.on("connection", (socket: Socket) => {
      this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
      // Suspended serverless functions leave their connections open, which must not lock out new clients.
      if (this.#sockets.size === CONNECTIONS_MAX) server.closeIdleConnections();
    });
  }

  /** @throws `CliFailure` */
  static async listen({ host, port, tls }: HttpEndpoint, warn: (message: string) => void): Promise<HttpServer> {
    const options: ServerOptions = SERVER_OPTIONS;
    const server = tls ? createTlsServer({ ...options, ...tls, handshakeTimeout: ARRIVAL_MS }) : createServer(options);
    try {
      // Without a host, Node listens on `::`, or on 0.0.0.0 where there is no IPv6.
      await once(server.listen(port, host === "::" ? undefined : host), "listening");
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const message = `cannot listen on ${formatAddress(host, port)} (${code}): pass a different \`--http\``;
      throw new CliFailure(EXIT.usage, code === "EADDRINUSE" ? "address-in-use" : "usage", message);
    }
    server.on("error", ({ message }) => warn(`cannot accept an HTTP connection: ${message}`));
    return new HttpServer(server, tls ? "https" : "http");
  }

  answerWith(listener: RequestListener): void {
    this.#server.on("request", (request, response) => {
      if (!this.#server.listening) response.setHeader("connection", "close");
      listener(request, response);
    });
  }

  /** Stops listening immediately, because load balancers retry a refused connection elsewhere. Then waits for open requests and for `work`. */
  async close(work: Promise<void> | undefined): Promise<void> {
    const closed = once(this.#server.close(), "close");
    // A keep-alive connection stays open after its last response, and a client may have opened one in advance.
    const timer = setInterval(() => {
      this.#server.closeIdleConnections();
      for (const socket of this.#sockets) if (socket.bytesRead === 0) socket.destroy();
    }, DRAIN_CHECK_MS);
    try {
      await endsWithin(realEnv(), DRAIN_MS, Promise.all([closed, work]));
    } finally {
      clearInterval(timer);
      for (const socket of this.#sockets) socket.destroy();
    }
  }
}
