import { isIP, type Socket } from "node:net";
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import type { SecureContext } from "node:tls";
import { assert, badOption, type Env, type MosaikError, mosaikError, OpenWaits, type Timer } from "../../env/index.ts";
import type { Identity, PeerId } from "../../identity/index.ts";
import { formatAddress, type HostAndPort, parseAddress, serviceNameOf } from "../address.ts";
import { type TransportLimits, transportLimits } from "../connection-limits.ts";
import { dialInOrder, withDeadline } from "../dial-helpers.ts";
import { RelaySplices, routeOf } from "../relay-splices.ts";
import {
  type Address,
  type Circuit,
  type Connection,
  DialError,
  type DialOptions,
  type HostProbe,
  newTransportCounters,
  type PeerAddress,
  type Protocol,
  type Splice,
  type Transport,
} from "../types.ts";
import { Acceptor, type AcceptorOptions } from "./acceptor.ts";
import { makeCredentials, makeSecureContext } from "./certificate.ts";
import type { TlsConnection } from "./connection.ts";
import { type DialerOptions, dialAddress, dialThrough, probeHost, resolveHost, sendToken } from "./dialer.ts";
import { LateHandshakes } from "./late-handshakes.ts";
import { OpenSockets } from "./open-sockets.ts";
import { introduceLegs, punchThrough } from "./punch.ts";
import { joinLegs, type TcpLeg } from "./relay-leg.ts";
import { resolveService } from "./resolve-srv.ts";

export interface TlsTransportOptions {
  readonly env: Env;
  readonly identity: Identity;
  /**
   * The address to listen on, as `host:port`. Port 0 means any free port. Undefined means any free port on loopback.
   */
  readonly listen: Address | undefined;
  /**
   * A second address that the workers of a host share. The transport listens there too whenever no other process does.
   */
  readonly shared?: Address | undefined;
  /** Called each time the transport fails to listen on `shared`. */
  readonly onSharedError?: ((error: MosaikError) => void) | undefined;
  /** Replaces `LIMITS` in tests. */
  readonly limits?: Partial<TransportLimits>;
}

/**
 * Makes a transport that uses TLS 1.3 over TCP. It does nothing before `listen` or `dial`.
 *
 * @throws `bad-option` if `listen` is not `host:port`
 */
export function tlsTransport(options: TlsTransportOptions): Transport {
  return new TlsTransport(options);
}

/** Time after which a missing address is checked again. */
const SECOND_CHECK_MS = 2_000;
/** How often a transport checks whether the shared address has become free. */
const SHARED_RETRY_MS = 1_000;

class TlsTransport implements Transport {
  readonly counters = newTransportCounters();
  isGuessingAddresses = false;
  readonly #env: Env;
  readonly #identity: Identity;
  readonly #limits: TransportLimits;
  readonly #listen: { readonly host: string; readonly port: number };
  readonly #sockets = new OpenSockets();
  readonly #late: LateHandshakes;
  readonly #connections = new Set<TlsConnection>();
  readonly #dials = new OpenWaits();
  readonly #splices: RelaySplices<TcpLeg>;
  #context: SecureContext | undefined;
  #isListening = false;
  #acceptor: Acceptor | undefined;
  readonly #shared: HostAndPort | undefined;
  readonly #onSharedError: TlsTransportOptions["onSharedError"];
  #sharedAcceptor: Acceptor | undefined;
  #sharedRetry: Timer | undefined;
  /** The bound port. Undefined while the transport does not listen. */
  #port: number | undefined;
  /** Addresses of this host at the last `refresh`. */
  #hosts: ReadonlySet<string> = new Set();
  /** Addresses of this host before the last `refresh`. */
  #formerHosts: ReadonlySet<string> = new Set();
  #secondCheck: Timer | undefined;
  #localAddresses: readonly Address[] = [];
  #closing: Promise<void> | undefined;

  constructor({ env, identity, listen = "127.0.0.1:0", shared, onSharedError, limits }: TlsTransportOptions) {
    const parsed = parseAddress(listen);
    if (parsed === undefined) throw badOption("listen", `must be \`host:port\`, got ${listen}`);
    this.#listen = parsed;
    this.#shared = shared === undefined ? undefined : parseAddress(shared);
    this.#onSharedError = onSharedError;
    this.#env = env;
    this.#identity = identity;
    this.#limits = transportLimits(limits);
    this.#late = new LateHandshakes(env);
    this.#splices = new RelaySplices(env);
  }

  get localAddresses(): readonly Address[] {
    return this.#localAddresses;
  }

  get needsIpv6(): boolean {
    if (this.#listen.host !== "0.0.0.0") return false;
    const external = (interfaceAddresses() ?? []).filter(({ internal }) => !internal);
    const hasAddress = (host: string): boolean => reachableAddresses({ host, port: 0 }, external).length > 0;
    return !hasAddress("0.0.0.0") && hasAddress("::");
  }

  async listen(protocols: readonly Protocol[], onConnection: (connection: Connection) => void): Promise<void> {
    this.#throwIfClosed();
    assert(!this.#isListening, "listen must be called only once");
    this.#isListening = true;
    const context = this.#secureContext();
    const options: AcceptorOptions = {
      env: this.#env,
      selfId: this.#identity.peerId,
      context,
      limits: this.#limits,
      counters: this.counters,
      protocols,
      onConnection: (connection) => {
        this.#trackConnection(connection);
        onConnection(connection);
      },
      sockets: this.#sockets,
      splices: this.#splices,
    };
    this.#acceptor = new Acceptor(options);
    this.#port = await this.#acceptor.listen(this.#listen);
    this.refresh();
    if (this.#shared !== undefined) await this.#listenShared(this.#shared, options);
  }

  async #listenShared(address: HostAndPort, options: AcceptorOptions): Promise<void> {
    if (this.#closing !== undefined) return;
    this.#sharedAcceptor = new Acceptor(options);
    await this.#sharedAcceptor.listen(address).catch((error: MosaikError) => {
      if (this.#closing !== undefined) return;
      this.#onSharedError?.(error);
      this.#sharedRetry = this.#env.after(SHARED_RETRY_MS, () => void this.#listenShared(address, options));
    });
  }

  refresh(): void {
    if (this.#port === undefined || this.#closing !== undefined) return;
    const interfaces = interfaceAddresses();
    if (interfaces === undefined && isWildcard(this.#listen.host) && this.#hosts.size === 0) {
      this.#guessAddresses(this.#port);
      return;
    }
    if (interfaces === undefined && this.#localAddresses.length > 0) return;
    this.isGuessingAddresses = false;
    const [former, last] = [this.#formerHosts, this.#hosts];
    this.#formerHosts = last;
    this.#hosts = new Set(interfaces?.map(({ address }) => address));
    this.#localAddresses = reachableAddresses({ host: this.#listen.host, port: this.#port }, interfaces ?? []);
    for (const connection of [...this.#connections]) {
      const { localHost = "" } = connection;
      if (this.#hosts.has(localHost)) continue;
      // A connection breaks only if its address was missing at two checks. An interface that loses its network for a
      // moment has no address meanwhile, and its connections survive.
      if (last.has(localHost)) this.#scheduleAddressRecheck();
      else if (former.has(localHost))
        connection.breakDown(new Error(`this host no longer has the address ${localHost}`));
    }
  }

  /** Keeps the last guess while there is no connection to a different host. */
  #guessAddresses(port: number): void {
    this.isGuessingAddresses = true;
    const hosts = [...this.#connections]
      .map(({ localHost = "" }) => localHost)
      .filter((host) => isIP(host) === 4 || (isIP(host) === 6 && this.#listen.host === "::"))
      .filter((host) => !/^(127\.|169\.254\.|fe80:|::1$)/.test(host))
      .sort();
    if (hosts.length === 0 && this.#localAddresses.length > 0) return;
    this.#localAddresses = [...new Set(hosts), "127.0.0.1"].map((host) => formatAddress(host, port));
  }

  async resolve(address: Address, signal: AbortSignal): Promise<readonly Address[]> {
    const service = serviceNameOf(address);
    if (service !== undefined) {
      return this.#dials.run(signal, (either) =>
        resolveService(service, either, (target) => this.resolve(target, either)),
      );
    }
    const parsed = parseAddress(address);
    if (parsed === undefined) throw new DialError("unreachable", `${address} is not a valid \`host:port\` address`);
    const hosts = await this.#dials.run(signal, (either) =>
      resolveHost(parsed.host, this.#localHostForDials(), either),
    );
    return hosts.map((host) => formatAddress(host, parsed.port));
  }

  dial(peer: PeerAddress, protocol: Protocol, { signal, onAnswer }: DialOptions): Promise<Connection> {
    return this.#dial(peer, signal, (address, either) =>
      dialAddress(this.#dialerOptions(), { id: peer.id, address, protocol, signal: either, onAnswer }),
    );
  }

  splice(isPunch = false): Splice {
    return this.#splices.open(isPunch ? introduceLegs : joinLegs);
  }

  dialCircuit(id: PeerId, circuit: Circuit, protocol: Protocol, options: DialOptions): Promise<Connection> {
    const route = routeOf(id, circuit);
    return this.#dial({ id, addresses: [route.remoteAddress] }, options.signal, async (address, signal) => {
      const { clock } = this.#env;
      const deadlineUs = clock.monotonicUs() + this.#limits.handshakeTimeoutMs * 1000;
      const tcp = await this.#enterCircuit(circuit, signal);
      const timeoutMs = Math.max(1, (deadlineUs - clock.monotonicUs()) / 1000);
      const target = { id, address, protocol, signal, onAnswer: options.onAnswer };
      return dialThrough({ ...this.#dialerOptions(), timeoutMs }, target, tcp, route);
    });
  }

  acceptCircuit(id: PeerId, circuit: Circuit): void {
    const enter = (): Promise<Socket> =>
      this.#dials.run(new AbortController().signal, (signal) => this.#enterCircuit(circuit, signal));
    void this.#acceptor?.acceptCircuit(id, routeOf(id, circuit), enter);
  }

  probe(address: Address): HostProbe {
    const to = parseAddress(address);
    assert(to !== undefined, "a probe needs a `host:port` address");
    return probeHost(this.#dialerOptions(), to);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #dial(
    peer: PeerAddress,
    signal: AbortSignal,
    attempt: (address: Address, signal: AbortSignal) => Promise<TlsConnection>,
  ): Promise<Connection> {
    try {
      const connection = await this.#dials.run(signal, (either) =>
        dialInOrder(peer, this.#identity.peerId, either, (address) => attempt(address, either)),
      );
      this.#trackConnection(connection);
      this.counters.dialled++;
      return connection;
    } catch (cause) {
      this.counters.dialsFailed++;
      throw cause;
    }
  }

  /**
   * Returns this node's socket of a circuit: a new one to the relay or the peer, or the other side's if this node is
   * the relay.
   */
  #enterCircuit({ address, token, isPunch }: Circuit, signal: AbortSignal): Promise<Socket> {
    const enter = isPunch === true ? punchThrough : sendToken;
    if (address !== undefined) return enter(this.#dialerOptions(), { address, token }, signal);
    const missed = (): DialError => new DialError("unreachable", "the peer did not connect to this relay");
    const attempt = { env: this.#env, signal, timeoutMs: this.#limits.handshakeTimeoutMs, onTimeout: missed };
    return withDeadline<Socket>(attempt, (resolve, reject) =>
      this.#splices.take(token, { onLeg: ({ tcp }) => resolve(tcp), onMissed: () => reject(missed()) }),
    );
  }

  #dialerOptions(): DialerOptions {
    return {
      env: this.#env,
      selfId: this.#identity.peerId,
      context: this.#secureContext(),
      timeoutMs: this.#limits.handshakeTimeoutMs,
      bindHost: this.#localHostForDials(),
      sockets: this.#sockets,
      late: this.#late,
    };
  }

  async #close(): Promise<void> {
    this.#dials.endAll(new DialError("unreachable", "the transport is closed"));
    this.#acceptor?.close();
    this.#sharedAcceptor?.close();
    this.#sharedRetry?.cancel();
    this.#secondCheck?.cancel();
    this.#localAddresses = [];
    for (const connection of this.#connections) connection.destroy();
    this.#splices.close();
    await this.#sockets.destroyAll();
  }

  /** Makes the TLS context when it is first needed. Importing the package does not make it. */
  #secureContext(): SecureContext {
    this.#context ??= makeSecureContext(makeCredentials(this.#identity));
    return this.#context;
  }

  #localHostForDials(): string | undefined {
    const { host } = this.#listen;
    return isIP(host) === 0 || isWildcard(host) ? undefined : host;
  }

  #scheduleAddressRecheck(): void {
    this.#secondCheck ??= this.#env.after(SECOND_CHECK_MS, () => {
      this.#secondCheck = undefined;
      this.refresh();
    });
  }

  #throwIfClosed(): void {
    if (this.#closing !== undefined) throw mosaikError("closed", "the transport is closed");
  }

  #trackConnection(connection: TlsConnection): void {
    this.#connections.add(connection);
    // A new address of this host: an interface came up after the last `refresh`. Peers should learn of it soon.
    if (!this.#hosts.has(connection.localHost ?? "") && !connection.localHost?.startsWith("127.")) this.refresh();
    connection.onceClosed(() => this.#connections.delete(connection));
  }
}

/**
 * Addresses at which peers can reach a listener. A specific address is the only one. For `0.0.0.0` and `::` these are
 * the addresses of this host, with loopback last. IPv4 comes first. Link-local addresses are left out, because they
 * mean nothing on other hosts.
 */
function reachableAddresses(
  { host, port }: HostAndPort,
  interfaces: readonly NetworkInterfaceInfo[],
): readonly Address[] {
  if (!isWildcard(host)) return [formatAddress(host, port)];
  const addresses = interfaces
    .filter(({ family, address }) => (family === "IPv4" ? !address.startsWith("169.254.") : host === "::"))
    .filter(({ scopeid }) => (scopeid ?? 0) === 0)
    .sort((a, b) => Number(a.internal) - Number(b.internal) || (a.family < b.family ? -1 : a.family > b.family ? 1 : 0))
    .map(({ address }) => formatAddress(address, port));
  // Two interfaces may have the same address.
  return [...new Set(addresses)];
}

function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

/**
 * Returns the addresses of all interfaces that are up, or undefined if the process has no free file descriptor or may
 * not use AF_NETLINK.
 */
function interfaceAddresses(): readonly NetworkInterfaceInfo[] | undefined {
  try {
    return Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  } catch {
    return undefined;
  }
}
