import { createServer, type Server, type Socket } from "node:net";
import { type SecureContext, TLSSocket } from "node:tls";
import { badOption, type Env, LIMITS, type MosaikError, mosaikError } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { formatAddress, type HostAndPort } from "../address.ts";
import { Admission, type TransportLimits } from "../admission.ts";
import type { Address, Protocol, TransportCounters } from "../types.ts";
import { plainHost, TlsConnection } from "./connection.ts";
import { HandshakeQueue } from "./handshake-queue.ts";
import type { OpenSockets } from "./open-sockets.ts";
import { checkPeer } from "./peer-check.ts";
import { EventReader } from "./socket-reader.ts";

const NO_IPV6: readonly string[] = ["EAFNOSUPPORT", "EADDRNOTAVAIL"];

export interface AcceptorOptions {
  readonly env: Env;
  readonly selfId: PeerId;
  readonly context: SecureContext;
  readonly limits: TransportLimits;
  readonly counters: TransportCounters;
  readonly protocols: readonly Protocol[];
  readonly onConnection: (connection: TlsConnection) => void;
  readonly sockets: OpenSockets;
}

/**
 * Accepts TCP connections, enforces the limits, and hands over connections whose peer has proved its id.
 *
 * Socket states: idle, queued, in its TLS handshake, checked, handed over. A socket over a limit is reset
 * immediately. One deadline covers the first three states. A socket that fails a check is destroyed.
 */
export class Acceptor {
  readonly #options: AcceptorOptions;
  readonly #admission: Admission;
  readonly #queue: HandshakeQueue;
  readonly #server: Server;
  #isClosed = false;
  #rejectListen: ((cause: unknown) => void) | undefined;

  constructor(options: AcceptorOptions) {
    this.#options = options;
    this.#admission = new Admission(options.limits);
    this.#queue = new HandshakeQueue(options.env, LIMITS.handshakesPerTurnMax);
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (tcp) => this.#onTcp(tcp));
  }

  /** @returns the bound port. @throws `address-in-use`, `bad-option` */
  listen({ host, port }: HostAndPort): Promise<number> {
    const server = this.#server;
    return new Promise((resolve, reject) => {
      this.#rejectListen = reject;
      let isFallback = false;
      // Errors after `listen` concern single connections. A settled promise ignores them.
      server.on("error", (cause: NodeJS.ErrnoException) => {
        // `::` accepts both families. If IPv6 is switched off, only IPv4 is left.
        if (host === "::" && !isFallback && NO_IPV6.includes(cause.code ?? "")) {
          isFallback = true;
          server.listen({ host: "0.0.0.0", port, exclusive: true });
        } else reject(listenError(formatAddress(host, port), cause));
      });
      server.listen({ host, port, exclusive: true }, () => {
        // If the server was closed while Node resolved the name, Node starts listening anyway.
        if (this.#isClosed) server.close();
        const bound = server.address();
        resolve(typeof bound === "object" && bound !== null ? bound.port : port);
      });
    });
  }

  /** Stops accepting connections. Connections that were handed over stay open. */
  close(): void {
    this.#isClosed = true;
    this.#rejectListen?.(mosaikError("closed", "the transport is closed"));
    this.#server.close();
  }

  #onTcp(tcp: Socket): void {
    const host = plainHost(tcp.remoteAddress);
    const port = tcp.remotePort;
    const slot = host === undefined ? undefined : this.#admission.enter(host);
    if (host === undefined || port === undefined || slot === undefined) {
      this.#options.counters.overLimit++;
      tcp.on("error", () => {});
      tcp.resetAndDestroy();
      return;
    }
    tcp.on("close", slot.release);
    tcp.on("error", () => {});
    this.#awaitHello(tcp, host, formatAddress(host, port), slot.endHandshake);
  }

  /** Waits for the client's first bytes, then for its turn. An idle client costs a TCP socket, but no TLS handshake. */
  #awaitHello(tcp: Socket, host: string, remoteAddress: Address, endHandshake: () => void): void {
    const { env, limits, counters, sockets } = this.#options;
    sockets.add(tcp);
    let leave = (): void => {};
    let socket: Socket = tcp;
    const deadline = env.after(limits.handshakeTimeoutMs, () => {
      counters.handshakesTimedOut++;
      socket.destroy();
    });
    const onEarlyClose = (): void => {
      deadline.cancel();
      leave();
      counters.handshakesFailed++;
    };
    tcp.once("close", onEarlyClose);
    tcp.once("readable", () => {
      // A client that ends before it has sent anything is dropped. Half-open connections are allowed only after the
      // handshake.
      if (tcp.readableLength === 0) tcp.destroy();
      if (tcp.destroyed) return;
      leave = this.#queue.add(host, () => {
        tcp.off("close", onEarlyClose);
        socket = this.#handshake(tcp, onEarlyClose, (secured) => {
          deadline.cancel();
          this.#onSecure(secured, remoteAddress, endHandshake);
        });
      });
    });
  }

  /** Starts TLS on the TCP socket, including the bytes that were read from it. */
  #handshake(tcp: Socket, onEarlyClose: () => void, onSecure: (socket: TLSSocket) => void): TLSSocket {
    const { context, protocols, sockets } = this.#options;
    const socket = new TLSSocket(tcp, {
      isServer: true,
      secureContext: context,
      requestCert: true,
      rejectUnauthorized: false,
      ALPNProtocols: [...protocols],
    });
    sockets.wrap(tcp, socket);
    socket.on("error", () => {});
    const onEarlyEnd = (): void => {
      socket.destroy();
    };
    socket.once("close", onEarlyClose);
    socket.once("end", onEarlyEnd);
    socket.once("secure", () => {
      socket.off("close", onEarlyClose).off("end", onEarlyEnd);
      onSecure(socket);
    });
    return socket;
  }

  #onSecure(socket: TLSSocket, remoteAddress: Address, endHandshake: () => void): void {
    const { selfId, protocols, counters, onConnection } = this.#options;
    const check = checkPeer(socket, protocols, selfId);
    if (!check.ok) {
      counters.handshakesFailed++;
      socket.destroy();
      return;
    }
    counters.accepted++;
    const facts = { remoteId: check.peerId, remoteAddress, protocol: check.protocol, endHandshake };
    onConnection(new TlsConnection(socket, new EventReader(socket), facts));
  }
}

function listenError(address: Address, cause: Error & { code?: string | undefined }): MosaikError {
  if (cause.code === "EADDRINUSE") {
    return mosaikError(
      "address-in-use",
      `cannot listen on ${address} because it is already in use: stop the process that uses it, or choose a different port in \`listen\``,
      { details: { address }, cause },
    );
  }
  return badOption("listen", `must be an address this host can bind, got ${address} (${cause.code ?? cause.message})`);
}
