import { once } from "node:events";
import { createServer, type RequestListener, type Server, type ServerOptions } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { LIMITS } from "../../env/index.ts";
import { closeServer } from "../../http/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import { formatAddress } from "../../transport/index.ts";
import type { HttpEndpoint } from "./serve-settings.ts";

/** The time for the TLS handshake, for the headers, and for each 2 MiB of the body. */
const ARRIVAL_MS = 10_000;
/** Twice the gateway's limit of open requests, so that an overloaded server can still answer 503. */
const CONNECTIONS_MAX = 16_384;

const SERVER_OPTIONS = {
  headersTimeout: ARRIVAL_MS,
  requestTimeout: (1 + LIMITS.sqlRequestBytesMax / LIMITS.remoteRequestBytesMax) * ARRIVAL_MS,
  connectionsCheckingInterval: 2_000,
  // A load balancer answers 502 if it reuses a connection that we are closing, so it must time out first. Some wait for
  // ten minutes.
  keepAliveTimeout: 620_000,
  // TCP probes free the connections of hosts that have vanished.
  keepAlive: true,
  keepAliveInitialDelay: 60_000,
};

/** The HTTP or HTTPS server of `mosaik serve`. */
export class HttpServer {
  readonly url: string;
  readonly #server: Server;
  #connections = 0;

  private constructor(server: Server, scheme: string) {
    const { address, port } = server.address() as AddressInfo;
    this.url = `${scheme}://${formatAddress(address, port)}/`;
    this.#server = server;
    server.maxConnections = CONNECTIONS_MAX;
    server.on("connection", (socket: Socket) => {
      this.#connections++;
      socket.once("close", () => this.#connections--);
      // Suspended serverless functions leave their connections open, which must not lock out new clients.
      if (this.#connections === CONNECTIONS_MAX) server.closeIdleConnections();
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
    this.#server.on("request", listener);
  }

  close(): Promise<void> {
    return closeServer(this.#server);
  }
}
