import { connect as connectTcp, isIP, type Socket } from "node:net";
import { connect as connectTls, type SecureContext, type TLSSocket } from "node:tls";
import { type Env, LIMITS } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { formatAddress, type HostAndPort, isLoopback, parseAddress } from "../address.ts";
import { withDeadline } from "../dial-helpers.ts";
import type { CircuitRoute } from "../relay-splices.ts";
import { type Address, DialError, type HostProbe, type Protocol } from "../types.ts";
import { TlsConnection } from "./connection.ts";
import { systemResolver } from "./host-resolver.ts";
import type { DialedSocket, LateHandshakes } from "./late-handshakes.ts";
import type { OpenSockets } from "./open-sockets.ts";
import { SharedBufferReader, type SocketReader } from "./socket-reader.ts";
import { checkPeer } from "./verify-peer.ts";

export interface DialerOptions {
  readonly env: Env;
  readonly selfId: PeerId;
  readonly context: SecureContext;
  /** Time limit for one address, including name lookup, TCP and TLS. */
  readonly timeoutMs: number;
  /**
   * The specific address that we listen on. Outgoing connections use it as their local address. Undefined if we listen
   * on all addresses.
   */
  readonly bindHost: string | undefined;
  readonly sockets: OpenSockets;
  readonly late: LateHandshakes;
}

export interface DialTarget {
  readonly id: PeerId | undefined;
  readonly address: Address;
  readonly protocol: Protocol;
  readonly signal: AbortSignal;
  /** Called when the TCP connection is open. */
  readonly onAnswer?: (() => void) | undefined;
}

/** Hosts behind one name that are tried. They share the time limit. */
const HOSTS_MAX = 8;
/** The alert of a peer that does not support the protocol (RFC 7301, section 3.2). */
const NO_ALPN_ALERT = "ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL";

/**
 * Dials one address.
 *
 * @throws DialError; the reason of the signal
 */
export function dialAddress(options: DialerOptions, target: DialTarget): Promise<TlsConnection> {
  return tryHosts(options, target.address, target.signal, (share, to) => dialHost(share, target, to));
}

/** Resolves the name and tries its hosts in order, each with an equal share of the time that is left. */
async function tryHosts<T>(
  options: DialerOptions,
  address: Address,
  signal: AbortSignal,
  attempt: (options: DialerOptions, to: HostAndPort) => Promise<T>,
): Promise<T> {
  const { env, timeoutMs } = options;
  const parsed = parseAddress(address);
  if (parsed === undefined) throw new DialError("unreachable", `${address} is not a valid \`host:port\` address`);
  const deadlineUs = env.clock.monotonicUs() + timeoutMs * 1000;
  const onTimeout = (): DialError => new DialError("unreachable", `DNS lookup of ${parsed.host} timed out`);
  const found = await withDeadline<readonly string[]>({ env, signal, timeoutMs, onTimeout }, (resolve, reject) => {
    const controller = new AbortController();
    resolveHost(parsed.host, options.bindHost, controller.signal).then(resolve, reject);
    return () => controller.abort(new DialError("unreachable", "the dial was canceled"));
  });
  const hosts = found.slice(0, HOSTS_MAX);
  let last = new DialError("unreachable", `${parsed.host} has no address`);
  for (const [i, host] of hosts.entries()) {
    const leftMs = (deadlineUs - env.clock.monotonicUs()) / 1000;
    try {
      return await attempt(
        { ...options, timeoutMs: Math.max(1, leftMs / (hosts.length - i)) },
        { host, port: parsed.port },
      );
    } catch (cause) {
      if (!(cause instanceof DialError)) throw cause;
      last = cause;
    }
    signal.throwIfAborted();
  }
  throw last;
}

/**
 * Resolves a host name. Addresses of the same family as `bindHost` come first, because only those connections can use
 * our address.
 *
 * @throws DialError; the reason of the signal
 */
export async function resolveHost(
  host: string,
  bindHost: string | undefined,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const ours = isIP(bindHost ?? "");
  try {
    const found = await systemResolver().addressesOf(host, signal);
    return [...found]
      .sort((a, b) => Number(isIP(b) === ours) - Number(isIP(a) === ours))
      .slice(0, LIMITS.resolvedAddressesMax);
  } catch (cause) {
    signal.throwIfAborted();
    throw new DialError("unreachable", `${host} does not resolve`, cause);
  }
}

async function dialHost(options: DialerOptions, target: DialTarget, to: HostAndPort): Promise<TlsConnection> {
  const tcp = { ...to, ...bindTo(options.bindHost, to.host) };
  const remoteAddress = formatAddress(to.host, to.port);
  const [socket, reads] = await openTls(options, target, tcp, remoteAddress);
  return checked(options, target, socket, reads, { remoteAddress, relay: undefined });
}

/**
 * Runs TLS as the client on this node's socket of a circuit.
 *
 * @throws DialError; the reason of the signal
 */
export async function dialThrough(
  options: DialerOptions,
  target: DialTarget,
  tcp: Socket,
  route: CircuitRoute,
): Promise<TlsConnection> {
  try {
    if (tcp.destroyed) throw new DialError("unreachable", `${target.address}: circuit closed`);
    const [socket, reads] = await openTls(options, target, { socket: tcp }, route.remoteAddress);
    return checked(options, target, socket, reads, route);
  } catch (cause) {
    options.sockets.destroy(tcp);
    throw cause;
  }
}

/**
 * Connects to a relay and sends the token.
 *
 * @throws DialError; the reason of the signal
 */
export function sendToken(
  options: DialerOptions,
  { address, token }: { readonly address: Address; readonly token: Uint8Array },
  signal: AbortSignal,
): Promise<Socket> {
  return tryHosts(options, address, signal, ({ env, timeoutMs, bindHost, sockets }, to) => {
    const failed = (problem: string, cause?: unknown): DialError =>
      new DialError("unreachable", `the relay at ${formatAddress(to.host, to.port)}: ${problem}`, cause);
    const onTimeout = (): DialError => failed("connection timed out");
    return withDeadline<Socket>({ env, signal, timeoutMs, onTimeout }, (resolve, reject) => {
      const tcp = connectTcp({ ...to, ...bindTo(bindHost, to.host), allowHalfOpen: true, noDelay: true });
      sockets.add(tcp);
      tcp.on("error", (cause: NodeJS.ErrnoException) => reject(failed(cause.code ?? cause.message, cause)));
      // TLS may take the socket over only when this write is done.
      tcp.write(token, (cause) => {
        if (!cause) resolve(tcp);
      });
      return () => tcp.destroy();
    });
  });
}

/** Implements `Transport.probe`. */
export function probeHost({ bindHost, sockets }: DialerOptions, to: HostAndPort): HostProbe {
  const tcp = connectTcp({ ...to, ...bindTo(bindHost, to.host) });
  const probe = { state: "connecting" as HostProbe["state"], close: (): void => void tcp.destroy() };
  sockets.add(tcp);
  tcp.on("error", () => {});
  tcp.once("connect", () => {
    probe.state = "open";
    // On Linux, Node then sends a keep-alive each second, and gives up after ten without an answer.
    tcp.setKeepAlive(true, 1_000);
  });
  tcp.once("close", () => {
    probe.state = probe.state === "open" ? "closed" : "failed";
  });
  tcp.resume();
  return probe;
}

/**
 * Returns the connection if the peer is the expected one, and otherwise destroys the socket.
 *
 * @throws DialError
 */
function checked(
  { selfId }: DialerOptions,
  target: DialTarget,
  socket: TLSSocket,
  reads: SocketReader,
  route: CircuitRoute,
): TlsConnection {
  const check = checkPeer(socket, [target.protocol], selfId);
  const { remoteAddress } = route;
  const problem = !check.ok
    ? new DialError(check.failure, `${remoteAddress}: ${check.problem}`)
    : target.id !== undefined && check.peerId !== target.id
      ? new DialError("wrong-peer", `${remoteAddress} belongs to a different peer, ${UniqueId.short(check.peerId)}`)
      : undefined;
  if (!check.ok || problem !== undefined) {
    socket.destroy();
    throw problem;
  }
  return new TlsConnection(socket, reads, { ...route, remoteId: check.peerId, protocol: check.protocol });
}

/** Options of `tls.connect`: those for a new TCP socket, or one that is already connected. */
type Tcp = HostAndPort | { readonly socket: Socket };

function openTls(options: DialerOptions, target: DialTarget, tcp: Tcp, remoteAddress: Address): Promise<DialedSocket> {
  const { env, timeoutMs, context, sockets, late } = options;
  const key = `${remoteAddress} ${target.protocol}`;
  const finished = "socket" in tcp ? undefined : late.take(key);
  if (finished !== undefined) return Promise.resolve(finished);
  const failed = (problem: string, cause?: unknown): DialError =>
    isConnected
      ? new DialError("handshake-failed", `${target.address}: ${problem}`, cause)
      : new DialError("unreachable", `${remoteAddress}: ${problem}`, cause);
  const onTimeout = (): DialError => failed(isConnected ? "TLS handshake timed out" : "connection timed out");
  let isConnected = false;
  const onConnected = (): void => {
    isConnected = true;
    target.onAnswer?.();
  };
  let endWait = (): void => {};
  const opening = withDeadline<DialedSocket>(
    { env, signal: target.signal, timeoutMs, onTimeout },
    (resolve, reject) => {
      const shared = new SharedBufferReader();
      // A separate object, because Node's types lack `onread` and `allowHalfOpen` for a literal in the call.
      const connecting = {
        ...tcp,
        ...("socket" in tcp ? {} : { onread: shared.onread }),
        allowHalfOpen: true,
        secureContext: context,
        ALPNProtocols: [target.protocol],
        rejectUnauthorized: false,
        checkServerIdentity: () => undefined,
      };
      const socket = connectTls(connecting);
      socket.setNoDelay(true);
      const reads = "socket" in tcp ? SharedBufferReader.orEvents(socket) : shared;
      if ("socket" in tcp) {
        sockets.wrap(tcp.socket, socket);
        onConnected();
      } else {
        shared.attach(socket);
        sockets.add(socket);
        socket.once("connect", onConnected);
      }
      socket.on("error", (cause: NodeJS.ErrnoException) => {
        const isAlpn = cause.code === NO_ALPN_ALERT;
        reject(
          isAlpn
            ? new DialError("alpn-refused", `${target.address} does not support ${target.protocol}`, cause)
            : failed(cause.code ?? cause.message, cause),
        );
      });
      const onEarlyClose = (): void => reject(failed("closed"));
      socket.once("close", onEarlyClose);
      socket.once("secureConnect", () => {
        socket.off("close", onEarlyClose);
        resolve([socket, reads]);
      });
      endWait = late.waitFor(key, (earlier) => {
        resolve(earlier);
        socket.destroy();
      });
      return () => {
        const hasTimedOutInBacklog = isConnected && !target.signal.aborted && !("socket" in tcp);
        if (hasTimedOutInBacklog) late.keep(key, [socket, reads]);
        else socket.destroy();
      };
    },
  );
  return opening.finally(endWait);
}

/**
 * Binds an outgoing connection to the listen address, so that a firewall or a test can identify and block both
 * directions between two nodes by address. A loopback address cannot reach other hosts.
 */
function bindTo(bindHost: string | undefined, host: string): { readonly localAddress?: string } {
  if (bindHost === undefined || isIP(bindHost) !== isIP(host)) return {};
  return isLoopback(bindHost) && !isLoopback(host) ? {} : { localAddress: bindHost };
}
