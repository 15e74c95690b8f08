import {
  assert,
  type Env,
  LIMITS,
  type Logger,
  OpenWaits,
  onceAborted,
  orAborted,
  type ProblemReporter,
  Problems,
} from "../env/index.ts";
import { type PeerId, type Secret, UniqueId } from "../identity/index.ts";
import {
  acceptLink,
  CLOSE,
  HandshakeError,
  initiateLink,
  type Link,
  type LinkClose,
  type LinkOptions,
} from "../wire/index.ts";
import { type AddressRaceInit, raceAddresses } from "./address-race.ts";
import { ConfigMismatchReporter } from "./config-mismatch-reporter.ts";
import { provesIdAt } from "./dial-back.ts";
import { withDeadline } from "./dial-helpers.ts";
import { DialLimiter, type DialRequest } from "./dial-limiter.ts";
import { type CircuitSource, type Endpoint, type Gate, LinkRefused, type ProtocolHandler } from "./endpoint-types.ts";
import { LinkSecrets } from "./link-secrets.ts";
import { CarriedStream } from "./multiplexer/carried-stream.ts";
import type { Carrier } from "./multiplexer/carrier.ts";
import { GROUP_CARRIER, isCarrier } from "./multiplexer/carrier-kinds.ts";
import { CarriedHandshakes, Carriers } from "./multiplexer/carriers.ts";
import { withProgress } from "./route-race.ts";
import { Routes, setNewest, type Ways } from "./routes.ts";
import { type Address, type Connection, DialError, type PeerAddress, type Protocol, type Transport } from "./types.ts";
import { UnreachablePeers } from "./unreachable-peers.ts";
import { UnresponsiveHosts } from "./unresponsive-hosts.ts";

export interface EndpointOptions {
  readonly env: Env;
  readonly selfId: PeerId;
  /** The endpoint closes its transport. */
  readonly transport: Transport;
  readonly network: UniqueId;
  /**
   * Secrets of the network. This node accepts all of them, so that secrets can be changed one node at a time.
   * If empty, no proof is sent and none is accepted.
   */
  readonly secrets: readonly Secret[];
  /** Addresses to advertise to peers instead of the listen addresses. */
  readonly advertise?: readonly Address[];
  readonly logger: Logger;
  /** Receives the problems of this endpoint. Default: problems are only logged. */
  readonly problems?: ProblemReporter;
  /** Called when a handler threw anything other than `DecodeError`. Its link is destroyed already. */
  readonly onBug: (cause: unknown) => void;
}

type DialOptions = Parameters<Endpoint["dial"]>[2];
type AttemptOptions = DialOptions & { readonly onAnswer: () => void };
/** Opens the connection of one attempt. */
type Connect = (options: Parameters<Transport["dial"]>[2]) => Promise<Connection>;

const NOTHING = new Uint8Array(0);
const OPEN_GATE: Gate = { isRequired: false, admits: () => true };
/** Time that a peer gets to read the close reason when it is disconnected. */
const CUT_TIMEOUT_MS = 500;

/** Close codes that are counted separately. A peer may send any code, so the number is limited. */
const COUNTED_CODES_MAX = 64;
/** Key for all other close codes. */
const OTHER_CODE = 0;

/** Counters of an endpoint. They only grow. */
export interface EndpointCounters {
  linksOpened: number;
  linksClosed: number;
  /** Connections that ended during the hellos, by close code. Key 0 has the codes after the first 64. */
  readonly refused: Map<number, number>;
  /** Links that ended, by close code. Key 0 has the codes after the first 64. */
  readonly closed: Map<number, number>;
}

/** An endpoint with counters for metrics. */
export interface CountingEndpoint extends Endpoint {
  readonly counters: Readonly<EndpointCounters>;
  /** Bytes of all links, open and closed. */
  readonly traffic: Traffic;
  /** Records that other nodes have seen the peer alive. Only live peers are reported as `unreachable`. */
  onAlive(id: PeerId): void;
  /** The addresses on which the transport listens, whatever is advertised. */
  readonly localAddresses: readonly Address[];
  readonly secrets: readonly Secret[];
  /** Replaces the secrets. Peers that have proved none of the new ones are disconnected within 30 s. */
  replaceSecrets(secrets: readonly Secret[]): void;
  /** Linked peers that have not proved the first secret. */
  readonly peersWithoutFirstSecret: readonly PeerId[];
  /** Changes `EndpointOptions.advertise`. */
  advertise(addresses: readonly Address[] | undefined): void;
}

interface Traffic {
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

export function createEndpoint(options: EndpointOptions): CountingEndpoint {
  return new LinkEndpoint(options);
}

/**
 * Dials and accepts connections, and turns them into links. It goes through three states, and never returns to an
 * earlier one:
 *
 * - Setup: protocols and the gate can be registered only now.
 * - Listening: after `listen`, it accepts connections for those protocols.
 * - Closing: `close` ends the handshakes in flight, then the links, then the transport. A handshake that still
 *   completes yields no link.
 *
 * A link is in `#links` and `#linksByPeer` from the end of its hellos until it has closed. The gate is checked again
 * after the hellos, because a peer can lose its admission meanwhile. A peer's carriers close after its other links.
 */
class LinkEndpoint implements CountingEndpoint {
  readonly counters: EndpointCounters = { linksOpened: 0, linksClosed: 0, refused: new Map(), closed: new Map() };
  readonly #options: EndpointOptions;
  readonly #handlers = new Map<Protocol, ProtocolHandler>();
  readonly #links = new Set<Link>();
  readonly #linksByPeer = new Map<PeerId, Set<Link>>();
  /** Links with a dedicated connection. Traffic of the other links is counted on their carriers. */
  readonly #ownConnections = new Set<Link>();
  #closedTraffic: Traffic = { sentBytes: 0, receivedBytes: 0 };
  /**
   * The address at which each peer answered last, with the oldest first. A dial tries this address first, even if the
   * peer no longer announces it. A container may announce an unreachable address, while its published port
   * works.
   */
  readonly #reached = new Map<PeerId, Address>();
  readonly #handshakes = new OpenWaits();
  readonly #limiter: DialLimiter;
  /** By the protocol of the links that they carry. */
  readonly #carriers = new Map<Protocol, Carriers>();
  readonly #carriedHandshakes = new CarriedHandshakes();
  readonly #secrets: LinkSecrets;
  readonly #refusals: ConfigMismatchReporter;
  readonly #unreached: UnreachablePeers;
  readonly #routes: Routes;
  readonly #silentHosts: UnresponsiveHosts;
  #gate = OPEN_GATE;
  #advertised: readonly Address[] | undefined;
  #isListening = false;
  #closing: Promise<void> | undefined;

  constructor(options: EndpointOptions) {
    this.#options = options;
    this.#advertised = options.advertise;
    this.#secrets = new LinkSecrets({
      ...options,
      network: UniqueId.toBytes(options.network),
      linksOf: (peer) => this.#linksByPeer.get(peer) ?? [],
      cut: (peer, code, reason) => this.cut(peer, () => ({ code, reason })),
    });
    this.#limiter = new DialLimiter(options.env);
    const { clock } = options.env;
    const problems = options.problems ?? new Problems(clock, options.logger);
    this.#refusals = new ConfigMismatchReporter(clock, problems);
    this.#unreached = new UnreachablePeers(clock, problems);
    const addressesOf = (peer: PeerId): readonly Address[] => this.#routes.source?.addressesOf(peer) ?? [];
    this.#silentHosts = new UnresponsiveHosts(options.env, options.transport, addressesOf);
    const isMovable = ({ relay, protocol }: Link): boolean =>
      relay !== undefined && this.#handlers.get(protocol)?.onDirect !== undefined;
    this.#routes = new Routes({
      env: options.env,
      ownAddresses: () => options.transport.localAddresses,
      movableLinks: () => [...this.#links].filter(isMovable),
      watchedLinks: () => [...this.#links].filter(({ protocol }) => this.#handlers.get(protocol)?.watchesExits),
      answersDirectly: (...target) => this.#probeDirectly(...target),
      onDirect: (peer) => {
        for (const carriers of this.#carriers.values()) carriers.retireRelayed(peer);
        for (const handler of this.#handlers.values()) handler.onDirect?.(peer);
      },
    });
  }

  get addresses(): readonly Address[] {
    return this.#advertised ?? this.#options.transport.localAddresses;
  }

  get localAddresses(): readonly Address[] {
    return this.#options.transport.localAddresses;
  }

  get links(): ReadonlySet<Link> {
    return this.#links;
  }

  get traffic(): Traffic {
    return [...this.#ownConnections].reduce(withTrafficOf, this.#closedTraffic);
  }

  get secrets(): readonly Secret[] {
    return this.#secrets.proofs.secrets;
  }

  get peersWithoutFirstSecret(): readonly PeerId[] {
    return this.#secrets.peersWithoutFirst;
  }

  replaceSecrets(secrets: readonly Secret[]): void {
    this.#secrets.replace(secrets);
  }

  advertise(addresses: readonly Address[] | undefined): void {
    this.#advertised = addresses;
  }

  guard(gate: Gate): void {
    assert(!this.#isListening, "the gate must be set before the endpoint listens");
    this.#gate = gate;
  }

  useCircuits(source: CircuitSource): void {
    this.#routes.source = source;
  }

  hasReachedDirectly(peer: PeerId): boolean {
    return this.#routes.hasReached(peer);
  }

  isLinked(peer: PeerId): boolean {
    return this.#linksByPeer.has(peer);
  }

  cut(peer: PeerId, closeOf: (link: Link) => Pick<LinkClose, "code" | "reason">): void {
    const rank = (link: Link): number => Number(isCarrier(link));
    // Carriers close last, because the close frames of the other links travel over them.
    for (const link of [...(this.#linksByPeer.get(peer) ?? [])].sort((a, b) => rank(a) - rank(b))) {
      const { code, reason } = closeOf(link);
      void link.close(code, reason, CUT_TIMEOUT_MS);
    }
  }

  handle(protocol: Protocol, handler: ProtocolHandler): void {
    assert(!this.#isListening, "protocols must be registered before the endpoint listens");
    assert(!this.#handlers.has(protocol), "a protocol must have only one handler");
    this.#handlers.set(protocol, handler);
    const kind = handler.carrier ?? (this.#multiplexFeatureOf(protocol) === 0 ? undefined : GROUP_CARRIER);
    if (kind === undefined) return;
    const carriers = new Carriers({
      env: this.#options.env,
      kind,
      isCarried: (inner) => inner === protocol,
      onStream: (stream) => this.#onMultiplexedStream(stream),
    });
    this.#carriers.set(protocol, carriers);
    this.handle(kind.protocol, handlerOf(carriers));
  }

  async listen(): Promise<void> {
    this.#isListening = true;
    const protocols = [...this.#handlers.keys()];
    const { transport, logger } = this.#options;
    await transport.listen(protocols, (connection) => void this.#onConnection(connection));
    if (!transport.isGuessingAddresses || this.#advertised !== undefined) return;
    const text =
      "cannot list the host's network interfaces, so this node advertises only the addresses that its connections use";
    logger.warn({}, `${text}: set \`advertise\`, or add AF_NETLINK to the service's \`RestrictAddressFamilies\``);
  }

  onAlive(id: PeerId): void {
    this.#unreached.onAlive(id);
  }

  refreshAddresses(): void {
    this.#options.transport.refresh();
    this.#routes.checkOwnAddresses();
  }

  resolve(
    address: Address,
    options: { readonly signal: AbortSignal; readonly timeoutMs: number },
  ): Promise<readonly Address[]> {
    return this.#handshakes.run(options.signal, (signal) => this.#resolveAddress(address, signal, options.timeoutMs));
  }

  dial(peer: PeerAddress, protocol: Protocol, options: DialOptions): Promise<Link> {
    return this.#handshakes.run(options.signal, async (signal) => {
      if (peer.id === this.#options.selfId) throw new DialError("self", "this node dialed itself");
      const isGated = this.#handlers.get(protocol)?.evaluatesItself !== true;
      if (isGated && peer.id !== undefined && this.#gate.isRefusedBy?.(peer.id) === true)
        throw new LinkRefused({ code: CLOSE.unknownPeer, reason: "the peer does not admit this node", by: "peer" });
      return this.#dialLink(peer, protocol, { ...options, signal }).catch((cause: unknown) => {
        if (!signal.aborted) this.#unreached.onFailed(peer, cause);
        throw cause;
      });
    });
  }

  provesIdAt(
    id: PeerId,
    address: Address,
    protocol: Protocol,
    options: { readonly signal: AbortSignal },
  ): Promise<boolean | undefined> {
    const { transport } = this.#options;
    // Every host has this loopback address, so it proves nothing about the peer.
    if (transport.localAddresses.includes(address)) return Promise.resolve(false);
    for (const link of this.#links) {
      // The peer proved its id when this link was dialled. On a slow, busy line another connection would only fail.
      const isDialled = link.remoteId === id && link.isInitiator && link.relay === undefined;
      if (isDialled && link.remoteAddress === address) return Promise.resolve(true);
    }
    const onProved = (found: Address): void => this.#routes.onReached(id, found);
    return this.#handshakes.run(options.signal, (signal) =>
      this.#limiter.run({ peer: id, protocol, isSecond: true, signal }, (onAnswer) =>
        provesIdAt(this.#options, { id, address, protocol, signal, onAnswer, onProved }),
      ),
    );
  }

  close(signal?: AbortSignal): Promise<void> {
    this.#closing ??= this.#close();
    const endListening = onceAborted(signal, () => {
      for (const link of [...this.#links]) link.destroy();
    });
    this.#closing.then(endListening, endListening);
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#handshakes.endAll(endpointClosed());
    this.#secrets.close();
    this.#routes.close();
    await Promise.all([...this.#linksByPeer.keys()].map((peer) => this.#closeLinksOfPeer(peer)));
    this.#silentHosts.close();
    await this.#options.transport.close();
  }

  async #closeLinksOfPeer(peer: PeerId): Promise<void> {
    const { clock } = this.#options.env;
    const deadlineUs = clock.monotonicUs() + LIMITS.closeTimeoutMs * 1000;
    // Carriers close last, because the close frames of the other links travel over them.
    for (const areCarriers of [false, true]) {
      const links = [...this.#links].filter((link) => link.remoteId === peer && isCarrier(link) === areCarriers);
      const leftMs = Math.max(1, (deadlineUs - clock.monotonicUs()) / 1000);
      await Promise.all(links.map((link) => link.close(CLOSE.gracefulShutdown, "the node is shutting down", leftMs)));
    }
  }

  // ── Out ──

  #resolveAddress(address: Address, signal: AbortSignal, timeoutMs: number): Promise<readonly Address[]> {
    const { env, transport } = this.#options;
    const onTimeout = (): DialError => new DialError("unreachable", `DNS lookup of ${address} timed out`);
    return withDeadline({ env, signal, timeoutMs, onTimeout }, (resolve, reject) => {
      const controller = new AbortController();
      transport.resolve(address, controller.signal).then(resolve, reject);
      return () => controller.abort(onTimeout());
    });
  }

  /** Opens a link over a dedicated connection, or over a carrier. */
  async #dialLink(peer: PeerAddress, protocol: Protocol, options: DialOptions): Promise<Link> {
    const { id } = peer;
    const carriers = options.isCarried === true ? this.#carriers.get(protocol) : undefined;
    if (id === undefined || carriers === undefined) return this.#dialDedicated(peer, protocol, options);
    // Links without `onDirect` stay relayed, but new ones need not join them.
    if (this.#handlers.get(protocol)?.onDirect === undefined && this.#routes.hasReached(id)) carriers.retireRelayed(id);
    const hasCarrier = (): boolean => carriers.find(id) !== undefined || carriers.isDialling(id);
    if (!this.#allowsMultiplexing(id, protocol) || !hasCarrier()) {
      const link = await this.#limiter.run(turnOf(peer, protocol, options), async (onAnswer) => {
        // Another link may have shown that the peer allows it while this dial waited for its turn.
        if (!this.#allowsMultiplexing(id, protocol))
          return this.#dialDirectOrRelayed(peer, protocol, { ...options, onAnswer });
        if (!hasCarrier()) await orAborted(this.#getOrDialCarrier(carriers, peer, id, onAnswer), options.signal);
        return undefined;
      });
      if (link !== undefined) return link;
    }
    options.signal.throwIfAborted();
    const carrier = await orAborted(this.#getOrDialCarrier(carriers, peer, id, noop), options.signal);
    return this.#dialMultiplexed(carrier, protocol, options);
  }

  /** True if another link of this protocol shows that the peer allows carriers for it, or if the dialer knows that. */
  #allowsMultiplexing(peer: PeerId, protocol: Protocol): boolean {
    if (this.#handlers.get(protocol)?.carrier !== undefined) return true;
    const feature = this.#multiplexFeatureOf(protocol);
    for (const link of this.#links) {
      if (link.remoteId === peer && link.protocol === protocol && (link.features & feature) !== 0) return true;
    }
    return false;
  }

  #dialDedicated(peer: PeerAddress, protocol: Protocol, options: DialOptions): Promise<Link> {
    return this.#limiter.run(turnOf(peer, protocol, options), (onAnswer) =>
      this.#dialDirectOrRelayed(peer, protocol, { ...options, onAnswer }),
    );
  }

  /**
   * Returns a carrier to the peer, and dials one if there is none. Many dials share the carrier, so the abort of one
   * dial does not end it.
   */
  #getOrDialCarrier(carriers: Carriers, peer: PeerAddress, id: PeerId, onAnswer: () => void): Promise<Carrier> {
    return carriers.reach(id, () =>
      this.#handshakes.run(undefined, (signal) =>
        this.#dialDirectOrRelayed(peer, carriers.kind.protocol, { signal, onAnswer }),
      ),
    );
  }

  async #dialMultiplexed(carrier: Carrier, protocol: Protocol, options: DialOptions): Promise<Link> {
    // The carrier may have closed or filled up in the meantime.
    if (!carrier.hasRoom) throw new DialError("unreachable", "the multiplexed connection accepts no more streams");
    const { receivedBytes } = carrier.link;
    try {
      const connect = async (): Promise<Connection> => carrier.open(protocol);
      return await this.#dialWithEachSecret(protocol, { ...options, onAnswer: noop }, connect);
    } catch (cause) {
      if (cause instanceof DialError && carrier.link.receivedBytes === receivedBytes) carrier.suspect();
      throw cause;
    }
  }

  #dialDirectOrRelayed(peer: PeerAddress, protocol: Protocol, options: AttemptOptions): Promise<Link> {
    const { id } = peer;
    const direct: Ways["direct"] = (signal, onProgress, onTry) =>
      this.#raceAddresses(peer, signal, (address, either, onAnswer) => {
        onTry(address);
        return withProgress(onProgress, [onAnswer, options.onAnswer], (onAnswers) =>
          this.#dialAddress(id, address, protocol, { ...options, signal: either, onAnswer: onAnswers }),
        );
      });
    if (id === undefined || options.isDirect === true) return direct(options.signal, noop, noop);
    const relayed: Ways["relayed"] = (signal, onProgress, circuit) =>
      withProgress(onProgress, [options.onAnswer], async (onAnswer) => {
        this.#throwIfRecentlyRejected(id);
        return this.#dialWithEachSecret(protocol, { ...options, signal, onAnswer }, async (either) =>
          this.#options.transport.dialCircuit(id, await circuit(), protocol, either),
        );
      });
    const isEssential = this.#handlers.get(protocol)?.isEssential === true;
    return this.#routes.dial(id, options.signal, { direct, relayed, isEssential });
  }

  #raceAddresses<T extends Link | Connection>(
    peer: PeerAddress,
    signal: AbortSignal,
    attempt: AddressRaceInit<T>["attempt"],
  ): Promise<T> {
    const reached = peer.id === undefined ? undefined : this.#reached.get(peer.id);
    return raceAddresses<T>({
      env: this.#options.env,
      addresses: reached === undefined ? peer.addresses : [reached, ...peer.addresses],
      signal,
      resolve: (address, either) => this.#resolveAddress(address, either, LIMITS.handshakeTimeoutMs),
      attempt,
      // A peer that was dialled by id rejects us at every address. Without an id, another peer may answer at the next
      // address.
      isFinal: (cause) => !(cause instanceof DialError) && !(cause instanceof LinkRefused && peer.id === undefined),
      discard: (late) => late.destroy(),
    });
  }

  /** Closes the connection after the TLS handshake. The address is tried first from now on. */
  async #probeDirectly(id: PeerId, addresses: readonly Address[], protocol: Protocol): Promise<boolean> {
    const probe = (signal: AbortSignal, onAnswer: () => void): Promise<Connection> =>
      this.#raceAddresses({ id, addresses }, signal, async (address, either) => {
        this.#rejectOwnAddress(address);
        const connection = await this.#dialTransport(id, address, protocol, { signal: either, onAnswer });
        this.#recordReachedAddress(id, address);
        return connection;
      });
    try {
      const connection = await this.#handshakes.run(undefined, (signal) =>
        this.#limiter.run({ peer: id, protocol, isSecond: true, signal }, (onAnswer) => probe(signal, onAnswer)),
      );
      connection.destroy();
      return true;
    } catch (cause) {
      if (!(cause instanceof DialError)) this.#options.onBug(cause);
      return false;
    }
  }

  async #dialAddress(
    id: PeerId | undefined,
    address: Address,
    protocol: Protocol,
    options: AttemptOptions,
  ): Promise<Link> {
    this.#rejectOwnAddress(address);
    if (id !== undefined) this.#throwIfRecentlyRejected(id);
    const link = await this.#dialWithEachSecret(protocol, options, (either) =>
      this.#dialTransport(id, address, protocol, either),
    );
    this.#recordReachedAddress(link.remoteId, address);
    return link;
  }

  #recordReachedAddress(id: PeerId, address: Address): void {
    setNewest(this.#reached, id, address);
    this.#routes.onReached(id, address);
  }

  #rejectOwnAddress(address: Address): void {
    if (this.localAddresses.includes(address)) throw new DialError("self", `${address} is an address of this node`);
  }

  #throwIfRecentlyRejected(id: PeerId): void {
    const refusal = this.#secrets.recentRefusalOf(id);
    if (refusal !== undefined) throw new LinkRefused(refusal);
  }

  /**
   * Dials again with another secret, or another form of it, after a refusal (see `SecretProofs`). Other dials may change
   * the choice for this peer meanwhile, so the attempts are counted.
   */
  async #dialWithEachSecret(protocol: Protocol, options: AttemptOptions, connect: Connect): Promise<Link> {
    for (let left = this.#secrets.proofs.choiceCount; ; left--) {
      let connection: Connection | undefined;
      try {
        return await this.#dialOnce(protocol, options, async (either) => {
          connection = await connect(either);
          return connection;
        });
      } catch (cause) {
        if (!(cause instanceof LinkRefused) || connection === undefined) throw cause;
        const { code, by } = cause.close;
        const isSecret = code === CLOSE.invalidProof && by === "peer";
        const hasMore = isSecret && this.#secrets.proofs.onRefused(connection);
        if (hasMore && left > 1) continue;
        if (isSecret && !hasMore) this.#secrets.onAllRefused(connection.remoteId, cause.close);
        this.#refusals.onDialled(connection, cause.close);
        throw cause;
      }
    }
  }

  async #dialOnce(protocol: Protocol, options: AttemptOptions, connect: Connect): Promise<Link> {
    const { signal, onAnswer, payload, sections } = options;
    const connection = await connect({ signal, onAnswer });
    onAnswer();
    try {
      this.#requireAdmitted(connection);
      const link = await initiateLink(connection, {
        ...this.#linkOptions(protocol, signal),
        payload: payload?.(connection) ?? NOTHING,
        sections: sections?.(connection),
      });
      if (this.#closing !== undefined) throw endpointClosed();
      // The peer may have lost its admission during the hellos.
      this.#requireAdmitted(connection);
      this.#adoptLink(link, connection);
      return link;
    } catch (cause) {
      throw this.#handleHandshakeFailure(cause, connection);
    }
  }

  /** @throws DialError */
  #requireAdmitted(connection: Connection): void {
    if (!this.#mayLink(connection))
      throw new DialError("handshake-failed", `the peer at ${connection.remoteAddress} is not admitted`);
  }

  async #dialTransport(
    id: PeerId | undefined,
    address: Address,
    protocol: Protocol,
    options: Parameters<Transport["dial"]>[2],
  ): Promise<Connection> {
    try {
      return await this.#options.transport.dial({ id, addresses: [address] }, protocol, options);
    } catch (cause) {
      if (id !== undefined && !options.signal.aborted && this.#reached.get(id) === address) this.#reached.delete(id);
      throw cause;
    }
  }

  /**
   * The error for the caller of a failed dial. A peer that closed the connection or did not respond has not rejected us.
   * So that case is a `DialError`, and the next address is tried.
   */
  #handleHandshakeFailure(cause: unknown, connection: Connection): unknown {
    if (!(cause instanceof HandshakeError)) {
      connection.destroy();
      return cause;
    }
    // Do not destroy the stream: its close frame may be in flight, and it closes automatically.
    const { close } = cause;
    this.#onRefused(close, connection);
    const isSilence = close.by === "none" || (close.by === "us" && close.code === CLOSE.handshakeTimeout);
    if (!isSilence) return new LinkRefused(close);
    return new DialError("handshake-failed", `${connection.remoteAddress}: ${close.reason}`, cause);
  }

  // ── In ──

  /** Accepts a stream of a carrier. The transport counts the whole carrier as one connection, so the streams have their own limit. */
  #onMultiplexedStream(stream: Connection): void {
    if (!this.#carriedHandshakes.begin(stream.remoteId)) return stream.destroy();
    void this.#onConnection(stream).finally(() => this.#carriedHandshakes.end(stream.remoteId));
  }

  #onConnection(connection: Connection): Promise<void> {
    return this.#acceptConnection(connection).catch((cause: unknown) => {
      if (cause instanceof HandshakeError) {
        this.#onRefused(cause.close, connection);
        this.#refusals.onAccepted(connection, cause.close);
        return;
      }
      connection.destroy();
      if (this.#closing === undefined) this.#options.onBug(cause);
    });
  }

  async #acceptConnection(connection: Connection): Promise<void> {
    const handler = this.#handlers.get(connection.protocol);
    assert(handler !== undefined, "the transport must accept only registered protocols");
    const link = await this.#handshakes.run(undefined, (signal) =>
      acceptLink(connection, {
        ...this.#linkOptions(connection.protocol, signal),
        accept: (hello) =>
          this.#mayLink(connection)
            ? handler.accept(hello, connection)
            : { refuse: CLOSE.unknownPeer, reason: "this peer is not admitted" },
      }),
    );
    connection.endHandshake();
    if (this.#closing === undefined && this.#mayLink(connection)) {
      this.#adoptLink(link, connection);
      handler.onLink(link);
    } else {
      link.destroy();
    }
  }

  // ── Both ──

  #linkOptions(protocol: Protocol, signal: AbortSignal): LinkOptions {
    const { env, network, onBug } = this.#options;
    const handler = this.#handlers.get(protocol);
    assert(handler !== undefined, "a protocol must have a handler before it is dialed");
    const { frameBytesMax, highWaterBytes, versionMin, versionMax, features } = handler;
    return {
      env,
      protocol,
      frameBytesMax,
      highWaterBytes,
      hello: { versionMin, versionMax, network, features },
      proofs: this.#secrets.forHandshake,
      isDiscreet: this.#gate.isRequired && this.secrets.length > 0,
      mayBeBlocked: (link, silentMs) => this.#silentHosts.mayBeBlocked(link, silentMs),
      signal,
      onBug,
    };
  }

  /** The feature bit that allows links of this protocol on a carrier. 0 if there is none. */
  #multiplexFeatureOf(protocol: Protocol): number {
    return this.#handlers.get(protocol)?.carriedFeature ?? 0;
  }

  #mayLink({ protocol, remoteId }: Connection): boolean {
    return this.#handlers.get(protocol)?.evaluatesItself === true || this.#gate.admits(remoteId);
  }

  #adoptLink(link: Link, connection: Connection): void {
    this.counters.linksOpened++;
    this.#links.add(link);
    const ofPeer = this.#linksByPeer.get(link.remoteId) ?? new Set();
    this.#linksByPeer.set(link.remoteId, ofPeer.add(link));
    this.#secrets.add(link, connection);
    if (!(connection instanceof CarriedStream)) this.#ownConnections.add(link);
    this.#routes.onLink(link);
    this.#refusals.onLinked(link.remoteId);
    this.#unreached.onLinked(link.remoteId);
    void link.closed.then(({ code }) => {
      this.#links.delete(link);
      ofPeer.delete(link);
      if (ofPeer.size === 0) this.#linksByPeer.delete(link.remoteId);
      this.#secrets.remove(link);
      if (this.#ownConnections.delete(link)) this.#closedTraffic = withTrafficOf(this.#closedTraffic, link);
      this.counters.linksClosed++;
      countCode(this.counters.closed, code);
    });
  }

  #onRefused(close: LinkClose, { remoteId, remoteAddress, protocol }: Connection): void {
    countCode(this.counters.refused, close.code);
    const fields = { peer: UniqueId.short(remoteId), address: remoteAddress, protocol, ...close };
    this.#options.logger.debug(fields, "link rejected");
  }
}

/** Accepts the carriers that peers dial. */
function handlerOf(carriers: Carriers): ProtocolHandler {
  return {
    frameBytesMax: LIMITS.carrierFrameBytesMax,
    // Bytes that wait on the carrier delay all its streams.
    highWaterBytes: LIMITS.streamHighWaterBytes,
    versionMin: 1,
    versionMax: 1,
    features: 0,
    isEssential: carriers.kind.isEssential,
    accept: (_, { remoteId }) =>
      carriers.isCrowded(remoteId)
        ? { refuse: CLOSE.overloaded, reason: "too many multiplexed connections" }
        : { payload: NOTHING },
    onLink: (link) => carriers.add(link),
  };
}

function countCode(counts: Map<number, number>, code: number): void {
  const key = counts.has(code) || counts.size < COUNTED_CODES_MAX ? code : OTHER_CODE;
  counts.set(key, (counts.get(key) ?? 0) + 1);
}

function withTrafficOf(before: Traffic, link: Link): Traffic {
  return {
    sentBytes: before.sentBytes + link.sentBytes,
    receivedBytes: before.receivedBytes + link.receivedBytes,
  };
}

const noop = (): void => {};

function turnOf({ id, addresses }: PeerAddress, protocol: Protocol, { isSecond, signal }: DialOptions): DialRequest {
  return { peer: id ?? addresses.join(), protocol, isSecond, signal };
}

function endpointClosed(): DialError {
  return new DialError("unreachable", "the endpoint is closed");
}
