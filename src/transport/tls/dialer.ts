import { isIP, type OnReadOpts } from "node:net";
import { connect as connectTls, type SecureContext, type TLSSocket } from "node:tls";
import { type Env, LIMITS } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { formatAddress, parseAddress } from "../address.ts";
import { withDeadline } from "../dialing.ts";
import { type Address, DialError, type Protocol } from "../types.ts";
import { TlsConnection } from "./connection.ts";
import { systemResolver } from "./host-resolver.ts";
import type { OpenSockets } from "./open-sockets.ts";
import { checkPeer } from "./peer-check.ts";
import { SharedBufferReader } from "./socket-reader.ts";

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
 * Dials one address. It resolves the name and tries its hosts in order, each with an equal share of the time that is
 * left.
 *
 * @throws DialError; the reason of the signal
 */
export async function dialAddress(options: DialerOptions, target: DialTarget): Promise<TlsConnection> {
  const { env, timeoutMs } = options;
  const parsed = parseAddress(target.address);
  if (parsed === undefined)
    throw new DialError("unreachable", `${target.address} is not a valid \`host:port\` address`);
  const deadlineUs = env.clock.monotonicUs() + timeoutMs * 1000;
  const onTimeout = (): DialError => new DialError("unreachable", `DNS lookup of ${parsed.host} timed out`);
  const found = await withDeadline<readonly string[]>(
    { env, signal: target.signal, timeoutMs, onTimeout },
    (resolve, reject) => {
      const controller = new AbortController();
      resolveHost(parsed.host, options.bindHost, controller.signal).then(resolve, reject);
      return () => controller.abort(new DialError("unreachable", "the dial was canceled"));
    },
  );
  const hosts = found.slice(0, HOSTS_MAX);
  let last = new DialError("unreachable", `${parsed.host} has no address`);
  for (const [i, host] of hosts.entries()) {
    const leftMs = (deadlineUs - env.clock.monotonicUs()) / 1000;
    try {
      return await dialHost(
        { ...options, timeoutMs: Math.max(1, leftMs / (hosts.length - i)) },
        target,
        host,
        parsed.port,
      );
    } catch (cause) {
      if (!(cause instanceof DialError)) throw cause;
      last = cause;
    }
    target.signal.throwIfAborted();
  }
  throw last;
}

/**
 * Resolves a host name. Addresses of the same family as `bindHost` come first, because only those connections can use our
 * address.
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

async function dialHost(
  options: DialerOptions,
  target: DialTarget,
  host: string,
  port: number,
): Promise<TlsConnection> {
  const reads = new SharedBufferReader();
  const socket = await openTls(options, target, { host, port, onread: reads.onread });
  reads.attach(socket);
  const check = checkPeer(socket, [target.protocol], options.selfId);
  const remoteAddress = formatAddress(host, port);
  const problem = !check.ok
    ? new DialError(check.failure, `${remoteAddress}: ${check.problem}`)
    : target.id !== undefined && check.peerId !== target.id
      ? new DialError("wrong-peer", `${remoteAddress} belongs to a different peer, ${UniqueId.short(check.peerId)}`)
      : undefined;
  if (!check.ok || problem !== undefined) {
    socket.destroy();
    throw problem;
  }
  return new TlsConnection(socket, reads, { remoteId: check.peerId, remoteAddress, protocol: check.protocol });
}

/** Options that `tls.connect` passes on to its TCP socket. */
interface Tcp {
  readonly host: string;
  readonly port: number;
  readonly onread: OnReadOpts;
}

function openTls(options: DialerOptions, target: DialTarget, tcp: Tcp): Promise<TLSSocket> {
  const { env, timeoutMs, bindHost, context, sockets } = options;
  const failed = (problem: string, cause?: unknown): DialError =>
    isConnected
      ? new DialError("handshake-failed", `${target.address}: ${problem}`, cause)
      : new DialError("unreachable", `${formatAddress(tcp.host, tcp.port)}: ${problem}`, cause);
  const onTimeout = (): DialError => failed(isConnected ? "TLS handshake timed out" : "connection timed out");
  let isConnected = false;
  return withDeadline<TLSSocket>({ env, signal: target.signal, timeoutMs, onTimeout }, (resolve, reject) => {
    // A separate object, because Node's types lack `onread` and `allowHalfOpen` for a literal in the call.
    const connecting = {
      ...tcp,
      ...bindTo(bindHost, tcp.host),
      allowHalfOpen: true,
      secureContext: context,
      ALPNProtocols: [target.protocol],
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    };
    const socket = connectTls(connecting);
    socket.setNoDelay(true);
    sockets.add(socket);
    socket.once("connect", () => {
      isConnected = true;
      target.onAnswer?.();
    });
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
      resolve(socket);
    });
    return () => socket.destroy();
  });
}

/**
 * Binds an outgoing connection to the listen address, so that a firewall or a test can identify and block both
 * directions between two nodes by address. A loopback address cannot reach other hosts.
 */
function bindTo(bindHost: string | undefined, host: string): { readonly localAddress?: string } {
  if (bindHost === undefined || isIP(bindHost) !== isIP(host)) return {};
  return isLoopback(bindHost) && !isLoopback(host) ? {} : { localAddress: bindHost };
}

function isLoopback(host: string): boolean {
  return host.startsWith("127.") || host === "::1";
}
