import { type Env, LIMITS, type OpenWaits, orAborted } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { CLOSE, type Link } from "../wire/index.ts";
import type { DialLimiter, DialRequest } from "./dial-limiter.ts";
import type { ProtocolHandler } from "./endpoint-types.ts";
import type { DialOptions, LinkInitiator } from "./link-initiator.ts";
import { type Carrier, CarrierStalled } from "./multiplexer/carrier.ts";
import { GROUP_CARRIER } from "./multiplexer/carrier-kinds.ts";
import { Carriers } from "./multiplexer/carriers.ts";
import type { PeerDialer } from "./peer-dialer.ts";
import type { HolePuncher } from "./punching/hole-puncher.ts";
import type { Routes } from "./routes.ts";
import { type Connection, DialError, type PeerAddress, type Protocol } from "./types.ts";

interface LinkMultiplexerOptions {
  readonly env: Env;
  readonly handlers: ReadonlyMap<Protocol, ProtocolHandler>;
  readonly handshakes: OpenWaits;
  readonly limiter: DialLimiter;
  readonly initiator: LinkInitiator;
  readonly dialer: Pick<PeerDialer, "dialDirectOrRelayed">;
  readonly routes: Pick<Routes, "hasReached">;
  readonly links: ReadonlySet<Link>;
  readonly punched: Pick<HolePuncher, "find">;
  /** Accepts a stream that a peer has opened on a carrier. */
  readonly onStream: (stream: Connection) => void;
}

/** Owns an endpoint's carriers, and decides whether a new link shares one or gets a dedicated connection. */
export class LinkMultiplexer {
  /** By the protocol of the links that they carry. */
  readonly #carriers = new Map<Protocol, Carriers>();
  readonly #options: LinkMultiplexerOptions;

  constructor(options: LinkMultiplexerOptions) {
    this.#options = options;
  }

  /** Creates the carriers of a protocol that is in `handlers`. Returns undefined if its links are never multiplexed. */
  register(protocol: Protocol, handler: ProtocolHandler): Carriers | undefined {
    const kind = handler.carrier ?? (this.#multiplexFeatureOf(protocol) === 0 ? undefined : GROUP_CARRIER);
    if (kind === undefined) return undefined;
    const carriers = new Carriers({
      env: this.#options.env,
      kind,
      isCarried: (inner) => inner === protocol,
      onStream: this.#options.onStream,
    });
    this.#carriers.set(protocol, carriers);
    return carriers;
  }

  retireRelayed(peer: PeerId): void {
    for (const carriers of this.#carriers.values()) carriers.retireRelayed(peer);
  }

  suspectRelay(relay: PeerId): void {
    for (const carriers of this.#carriers.values()) carriers.suspectRelay(relay);
  }

  /** Opens a link over a dedicated connection, or over a carrier. */
  async dialLink(peer: PeerAddress, protocol: Protocol, options: DialOptions): Promise<Link> {
    const { id } = peer;
    const punched =
      id === undefined || options.isDirect === true ? undefined : this.#options.punched.find(id, protocol);
    try {
      if (punched !== undefined) return await this.#dialMultiplexed(punched, protocol, options);
    } catch (cause) {
      // Callers draw conclusions from a failed dial, but a broken punched connection says nothing about the peer.
      if (!(cause instanceof DialError) || options.signal.aborted) throw cause;
    }
    const carriers = options.isCarried === true ? this.#carriers.get(protocol) : undefined;
    if (id === undefined || carriers === undefined) return this.#dialDedicated(peer, protocol, options);
    // Links without `onDirect` stay relayed, but new ones need not join them.
    if (this.#options.handlers.get(protocol)?.onDirect === undefined && this.#options.routes.hasReached(id))
      carriers.retireRelayed(id);
    const hasCarrier = (): boolean => carriers.find(id) !== undefined || carriers.isDialling(id);
    if (!this.#allowsMultiplexing(id, protocol) || !hasCarrier()) {
      const link = await this.#options.limiter.run(turnOf(peer, protocol, options), async (onAnswer) => {
        // Another link may have shown that the peer allows it while this dial waited for its turn.
        if (!this.#allowsMultiplexing(id, protocol))
          return this.#options.dialer.dialDirectOrRelayed(peer, protocol, { ...options, onAnswer });
        if (!hasCarrier()) await orAborted(this.#getOrDialCarrier(carriers, peer, id, onAnswer), options.signal);
        return undefined;
      });
      if (link !== undefined) return link;
    }
    const dial = async (): Promise<Link> => {
      options.signal.throwIfAborted();
      const carrier = await orAborted(this.#getOrDialCarrier(carriers, peer, id, noop), options.signal);
      return this.#dialMultiplexed(carrier, protocol, options);
    };
    // A stalled carrier says nothing about the peer either, and the second dial gets a new one.
    return dial().catch((cause: unknown) => (cause instanceof CarrierStalled ? dial() : Promise.reject(cause)));
  }

  /** True if another link of this protocol shows that the peer allows carriers for it, or if the dialer knows that. */
  #allowsMultiplexing(peer: PeerId, protocol: Protocol): boolean {
    if (this.#options.handlers.get(protocol)?.carrier !== undefined) return true;
    const feature = this.#multiplexFeatureOf(protocol);
    for (const link of this.#options.links) {
      if (link.remoteId === peer && link.protocol === protocol && (link.features & feature) !== 0) return true;
    }
    return false;
  }

  #dialDedicated(peer: PeerAddress, protocol: Protocol, options: DialOptions): Promise<Link> {
    return this.#options.limiter.run(turnOf(peer, protocol, options), (onAnswer) =>
      this.#options.dialer.dialDirectOrRelayed(peer, protocol, { ...options, onAnswer }),
    );
  }

  /**
   * Returns a carrier to the peer, and dials one if there is none. Many dials share the carrier, so the abort of one
   * dial does not end it.
   */
  #getOrDialCarrier(carriers: Carriers, peer: PeerAddress, id: PeerId, onAnswer: () => void): Promise<Carrier> {
    return carriers.reach(id, () =>
      this.#options.handshakes.run(undefined, (signal) =>
        this.#options.dialer.dialDirectOrRelayed(peer, carriers.kind.protocol, { signal, onAnswer }),
      ),
    );
  }

  async #dialMultiplexed(carrier: Carrier, protocol: Protocol, options: DialOptions): Promise<Link> {
    // The carrier may have closed or filled up in the meantime.
    if (!carrier.hasRoom) throw new DialError("unreachable", "the multiplexed connection accepts no more streams");
    const { receivedBytes } = carrier.link;
    try {
      const connect = async (): Promise<Connection> => carrier.open(protocol);
      return await carrier.runDial(options.signal, (signal) =>
        this.#options.initiator.dialWithEachSecret(protocol, { ...options, signal, onAnswer: noop }, connect),
      );
    } catch (cause) {
      if (cause instanceof DialError && carrier.link.receivedBytes === receivedBytes) carrier.suspect();
      throw cause;
    }
  }

  /** The feature bit that allows links of this protocol on a carrier. 0 if there is none. */
  #multiplexFeatureOf(protocol: Protocol): number {
    return this.#options.handlers.get(protocol)?.carriedFeature ?? 0;
  }
}

/** Accepts the carriers that peers dial. */
export function carrierHandlerOf(carriers: Carriers): ProtocolHandler {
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

const NOTHING = new Uint8Array(0);
const noop = (): void => {};

function turnOf({ id, addresses }: PeerAddress, protocol: Protocol, { isSecond, signal }: DialOptions): DialRequest {
  return { peer: id ?? addresses.join(), protocol, isSecond, signal };
}
