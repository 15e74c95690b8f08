import { createServer, type Server, type Socket } from "node:net";
import { platform } from "node:os";
import { type SecureContext, TLSSocket } from "node:tls";
import { badOption, type Env, LIMITS, type MosaikError, mosaikError } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { formatAddress, type HostAndPort } from "../address.ts";
import { ConnectionLimits, type Slot, type TransportLimits } from "../connection-limits.ts";
import { type CircuitRoute, type RelaySplices, TOKEN_MARK } from "../relay-splices.ts";
import type { Address, Protocol, TransportCounters } from "../types.ts";
import { awaitUnread } from "./await-unread.ts";
import { plainHost, TlsConnection } from "./connection.ts";
import { HandshakeQueue } from "./handshake-queue.ts";
import type { OpenSockets } from "./open-sockets.ts";
import { readToken, TcpLeg } from "./relay-leg.ts";
import { EventReader } from "./socket-reader.ts";
import { checkPeer } from "./verify-peer.ts";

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
  readonly splices: RelaySplices<TcpLeg>;
}

/** The other end of a socket that waits for its handshake. */
interface Client extends CircuitRoute {
  /** The key for limits and for the queue. */
  readonly host: string;
  readonly slot: Slot;
  /** The id that the client of a circuit must prove. Undefined for a direct client. */
  readonly id: PeerId | undefined;
}

/**
 * Accepts TCP connections, enforces the limits, and hands over connections whose peer has proved its id.
 *
 * Socket states: idle, queued, in its TLS handshake, checked, handed over. A socket over a limit is reset
 * immediately. One deadline covers the first three states. A socket that fails a check is destroyed. A socket
 * that starts with a token instead of TLS goes to its splice.
 */
export class Acceptor {
  readonly #options: AcceptorOptions;
  readonly #admission: ConnectionLimits;
  readonly #queue: HandshakeQueue;
  readonly #server: Server;
  #isClosed = false;
  #rejectListen: ((cause: unknown) => void) | undefined;

  constructor(options: AcceptorOptions) {
    this.#options = options;
    this.#admission = new ConnectionLimits(options.limits);
    this.#queue = new HandshakeQueue(options.env, LIMITS.handshakesPerTurnMax);
    const serverOptions = { allowHalfOpen: true, noDelay: true, pauseOnConnect: true };
    this.#server = createServer(serverOptions, (tcp) => this.#onTcpConnection(tcp));
  }

  /**
   * @returns the bound port.
   * @throws `address-in-use`, `bad-option`
   */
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

  /**
   * Implements `Transport.acceptCircuit`.
   *
   * @param enter - returns this node's socket of the circuit
   */
  async acceptCircuit(id: PeerId, route: CircuitRoute, enter: () => Promise<Socket>): Promise<void> {
    const { counters } = this.#options;
    const host = route.remoteAddress;
    const slot = this.#admission.enter(host);
    if (slot === undefined) {
      counters.overLimit++;
      return;
    }
    const tcp = await enter().catch(() => undefined);
    if (tcp !== undefined && !tcp.destroyed) return this.#awaitHello(tcp, { ...route, host, slot, id });
    counters.handshakesFailed++;
    slot.release();
  }

  /** Stops accepting connections. Connections that were handed over stay open. */
  close(): void {
    this.#isClosed = true;
    this.#rejectListen?.(mosaikError("closed", "the transport is closed"));
    this.#server.close();
  }

  #onTcpConnection(tcp: Socket): void {
    const host = plainHost(tcp.remoteAddress);
    const port = tcp.remotePort;
    const slot = host === undefined ? undefined : this.#admission.enter(host);
    if (host === undefined || port === undefined || slot === undefined) {
      this.#options.counters.overLimit++;
      tcp.on("error", () => {});
      tcp.resetAndDestroy();
      return;
    }
    tcp.on("error", () => {});
    this.#options.sockets.add(tcp);
    this.#awaitHello(tcp, { host, slot, id: undefined, remoteAddress: formatAddress(host, port), relay: undefined });
  }

  /** Waits for the client's first bytes, then for its turn. An idle client costs a TCP socket, but no TLS handshake. */
  #awaitHello(tcp: Socket, client: Client): void {
    const { env, limits, counters, sockets, splices } = this.#options;
    tcp.on("close", client.slot.release);
    let leave = (): void => {};
    const deadline = env.after(limits.handshakeTimeoutMs, () => {
      counters.handshakesTimedOut++;
      sockets.destroy(tcp);
    });
    const onEarlyClose = (): void => {
      deadline.cancel();
      leave();
      counters.handshakesFailed++;
    };
    const onSpliced = (): void => {
      tcp.off("close", onEarlyClose);
      deadline.cancel();
      // The relay limits its circuits, so many nodes behind one NAT do not use up the slots of their address.
      client.slot.release();
    };
    const enqueue = (): void => {
      leave = this.#queue.add(client.host, () => {
        if (tcp.destroyed) return;
        tcp.off("close", onEarlyClose);
        this.#startTls(tcp, onEarlyClose, (secured) => {
          deadline.cancel();
          this.#onSecure(secured, client);
        });
      });
    };
    const onFirstBytes = (): void => {
      // A client that ends before it has sent anything is dropped. Half-open connections are allowed only after the
      // handshake.
      if (tcp.readableLength === 0) tcp.destroy();
      if (tcp.destroyed) return;
      if (client.id === undefined && peekByte(tcp) === TOKEN_MARK) return this.#passToSplice(tcp, onSpliced);
      enqueue();
    };
    tcp.once("close", onEarlyClose);
    // A relay expects a token before it hands it out, so otherwise a direct client can only start with TLS.
    if (client.id === undefined && !splices.isExpecting && awaitUnread(tcp, enqueue)) return;
    if (tcp.readableLength > 0) onFirstBytes();
    else tcp.once("readable", onFirstBytes);
  }

  /** Hands a socket that starts with a token to its splice, or destroys it. */
  #passToSplice(tcp: Socket, onSpliced: () => void): void {
    const { splices, sockets } = this.#options;
    if (!splices.isExpecting) return void tcp.destroy();
    readToken(tcp, (token) => {
      if (splices.arrive(token, new TcpLeg(tcp, sockets))) onSpliced();
      else tcp.destroy();
    });
  }

  /** Starts TLS on the TCP socket, including the bytes that were read from it. */
  #startTls(tcp: Socket, onEarlyClose: () => void, onSecure: (socket: TLSSocket) => void): void {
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
  }

  #onSecure(socket: TLSSocket, { id, slot, remoteAddress, relay }: Client): void {
    const { selfId, protocols, counters, onConnection } = this.#options;
    const check = checkPeer(socket, protocols, selfId);
    if (!check.ok || (id !== undefined && check.peerId !== id)) {
      counters.handshakesFailed++;
      socket.destroy();
      return;
    }
    counters.accepted++;
    const facts = {
      remoteId: check.peerId,
      remoteAddress,
      relay,
      protocol: check.protocol,
      endHandshake: slot.endHandshake,
    };
    onConnection(new TlsConnection(socket, new EventReader(socket), facts));
  }
}

/** Returns the first buffered byte, and leaves it in the socket. */
function peekByte(tcp: Socket): number | undefined {
  // Reading only one byte would split the chunk, and Bun before 1.4.4 passes only the first chunk on to TLS.
  const first: Uint8Array = tcp.read(tcp.readableLength);
  tcp.unshift(first);
  return first[0];
}

/** Names the ports that the operating system itself takes. */
function systemHint(address: Address, code: string | undefined): string {
  if (platform() === "darwin" && code === "EADDRINUSE" && /:[57]000$/.test(address))
    return ". On macOS, AirPlay Receiver uses ports 5000 and 7000";
  if (platform() === "win32" && code === "EACCES")
    return ". Windows may have reserved the port: see `netsh interface ipv4 show excludedportrange protocol=tcp`";
  return "";
}

function listenError(address: Address, cause: Error & { code?: string | undefined }): MosaikError {
  const hint = systemHint(address, cause.code);
  if (cause.code === "EADDRINUSE") {
    return mosaikError(
      "address-in-use",
      `cannot listen on ${address} because it is already in use: stop the process that uses it, or choose a different port in \`listen\`${hint}`,
      { details: { address }, cause },
    );
  }
  return badOption(
    "listen",
    `must be an address this host can bind, got ${address} (${cause.code ?? cause.message})${hint}`,
  );
}
