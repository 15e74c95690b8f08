import { backoffMs, type Env, LIMITS, type Logger, type OpenWaits, type Timer, withTimeout } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { CLOSE, type Link } from "../../wire/index.ts";
import type { DialLimiter } from "../dial-limiter.ts";
import { type CircuitSource, type ConnectedRelay, LinkRefused, type ProtocolHandler } from "../endpoint-types.ts";
import type { LinkInitiator } from "../link-initiator.ts";
import { type CarrierKind, isCarrier } from "../multiplexer/carrier-kinds.ts";
import { Carriers } from "../multiplexer/carriers.ts";
import { setNewest } from "../routes.ts";
import { type Circuit, type Connection, DialError, type Protocol, type Transport } from "../types.ts";
import { MovableConnection } from "./movable-connection.ts";
import type { PathMonitor } from "./path-monitor.ts";

/** A stream of a punched carrier that continues a relayed connection. */
const MOVE_PROTOCOL: Protocol = "mosaik/move/1";
/** Links that close sooner are not worth an attempt. It is also the shortest time between two attempts of a peer. */
const FIRST_AFTER_MS = 1_000;
const RETRY_MS = { firstMs: 6_000, maxMs: 3_600_000 };
/**
 * A carrier that breaks sooner counts as a failure, because each break interrupts links that the relay would have kept.
 */
const STEADY_MS = 600_000;

/** `denied`: the relay did not introduce the two nodes. */
export type PunchResult = "connected" | "failed" | "denied";

export interface PunchingOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly selfId: PeerId;
  readonly transport: Transport;
  readonly handlers: ReadonlyMap<Protocol, ProtocolHandler>;
  readonly handshakes: OpenWaits;
  readonly limiter: DialLimiter;
  readonly initiator: LinkInitiator;
  readonly routes: { readonly source: CircuitSource | undefined };
  /** Accepts a stream that a peer has opened for a new link. */
  readonly onStream: (stream: Connection) => void;
  readonly onBug: (cause: unknown) => void;
}

interface LaneOptions extends PunchingOptions {
  readonly pathMonitor: PathMonitor;
  /** Those of all lanes, because a later release may sort protocols into lanes differently. */
  readonly connectionsWith: (peer: PeerId) => readonly MovableConnection[];
  readonly onResult: (result: PunchResult) => void;
}

/** A peer with open links that began on a circuit. A new address ends them all, and so restarts the back-off. */
interface RelayedPeer {
  readonly links: Map<Link, MovableConnection>;
  failures: number;
  /** Set while an attempt is planned or in flight. */
  attempt: Timer | undefined;
  acceptedMs: number;
}

/**
 * Opens one direct connection to each peer that has relayed links of one kind, and moves those links onto it. The peer
 * with the lower id starts.
 */
export class Lane {
  readonly carriers: Carriers;
  readonly #options: LaneOptions;
  readonly #peers = new Map<PeerId, RelayedPeer>();
  /** How many of a peer's carriers in a row broke early. */
  readonly #breaks = new Map<PeerId, number>();
  #isClosed = false;

  constructor(kind: CarrierKind, options: LaneOptions) {
    const { env, handlers } = options;
    this.#options = options;
    this.carriers = new Carriers({
      env,
      kind,
      isCarried: (protocol) => protocol === MOVE_PROTOCOL || (handlers.has(protocol) && !isCarrier({ protocol })),
      onStream: (stream) => {
        if (stream.protocol !== MOVE_PROTOCOL) return options.onStream(stream);
        MovableConnection.accept(stream, () => options.connectionsWith(stream.remoteId));
      },
    });
  }

  connectionsWith(id: PeerId): readonly MovableConnection[] {
    return [...(this.#peers.get(id)?.links.values() ?? [])];
  }

  /** Called with each new link on a circuit. */
  add(link: Link, connection: MovableConnection): void {
    const id = link.remoteId;
    const peer = this.#peers.get(id) ?? { links: new Map(), failures: 0, attempt: undefined, acceptedMs: -Infinity };
    peer.links.set(link, connection);
    this.#peers.set(id, peer);
    void link.closed.then(() => {
      peer.links.delete(link);
      if (peer.links.size > 0) return;
      peer.attempt?.cancel();
      this.#peers.delete(id);
    });
    this.#moveOrPlan(id);
  }

  /** Called by both sides with the link of a new punched carrier. */
  addCarrier(link: Link): void {
    const { env, logger, pathMonitor } = this.#options;
    const [id, upMs] = [link.remoteId, env.clock.monotonicMs()];
    pathMonitor.add(this.carriers.add(link));
    logger.debug({ peer: UniqueId.short(id) }, "connected to a relayed peer directly");
    void link.closed.then(({ code }) => {
      const isGraceful = code === CLOSE.success || code === CLOSE.gracefulShutdown;
      if (isGraceful || env.clock.monotonicMs() - upMs >= STEADY_MS) this.#breaks.delete(id);
      else setNewest(this.#breaks, id, (this.#breaks.get(id) ?? 0) + 1);
      this.#moveOrPlan(id);
    });
    this.#moveOrPlan(id);
  }

  /**
   * Each lane that has links with a peer allows it one attempt a second.
   *
   * @returns false if this one has no more
   */
  admitAttempt(id: PeerId): boolean {
    const [peer, nowMs] = [this.#peers.get(id), this.#options.env.clock.monotonicMs()];
    if (peer === undefined || nowMs - peer.acceptedMs < FIRST_AFTER_MS) return false;
    peer.acceptedMs = nowMs;
    return true;
  }

  /** Called when there may be a new relay that punches. */
  planAttempts(): void {
    for (const id of this.#peers.keys()) this.#moveOrPlan(id);
  }

  close(): void {
    this.#isClosed = true;
    for (const { attempt } of this.#peers.values()) attempt?.cancel();
  }

  #moveOrPlan(id: PeerId): void {
    const peer = this.#peers.get(id);
    if (this.#isClosed || peer === undefined) return;
    const carrier = this.carriers.find(id);
    if (carrier === undefined) return this.#planAttempt(id, peer);
    for (const [{ isInitiator }, connection] of peer.links)
      if (isInitiator && carrier.hasRoom) connection.move(() => carrier.open(MOVE_PROTOCOL));
  }

  #planAttempt(id: PeerId, peer: RelayedPeer): void {
    const { env, selfId, onBug } = this.#options;
    if (selfId > id || peer.attempt !== undefined || !isRelayed(peer) || this.#punchingRelays().length === 0) return;
    const failures = peer.failures + (this.#breaks.get(id) ?? 0);
    const delayMs = failures === 0 ? FIRST_AFTER_MS : backoffMs(failures, RETRY_MS, env.random);
    peer.attempt = env.after(delayMs, () => void this.#attempt(id, peer).catch(onBug));
  }

  async #attempt(id: PeerId, peer: RelayedPeer): Promise<void> {
    const named = this.#options.routes.source?.relaysOf(id) ?? [];
    const relays = this.#punchingRelays().filter(({ link }) => named.includes(link.remoteId));
    const punching = relays[peer.failures % relays.length]?.punching;
    if (this.carriers.find(id) === undefined && isRelayed(peer)) {
      const result = punching === undefined ? "denied" : await this.#dial(id, punching.request);
      this.#options.onResult(result);
      peer.failures = result === "connected" ? 0 : peer.failures + 1;
    }
    peer.attempt = undefined;
    this.#moveOrPlan(id);
  }

  async #dial(id: PeerId, request: (peer: PeerId, signal: AbortSignal) => Promise<Circuit>): Promise<PunchResult> {
    const { env, logger, handshakes, limiter, initiator, transport } = this.#options;
    const { protocol } = this.carriers.kind;
    const reason = (): DialError => new DialError("unreachable", "the relay did not answer");
    let isIntroduced = false;
    const connect = async (options: Parameters<Transport["dialCircuit"]>[3]): Promise<Connection> => {
      const limit = { timeoutMs: LIMITS.handshakeTimeoutMs, signal: options.signal, reason };
      const circuit = await withTimeout(env, limit, (signal) => request(id, signal));
      isIntroduced = true;
      return transport.dialCircuit(id, circuit, protocol, options);
    };
    try {
      const link = await handshakes.run(undefined, (signal) =>
        limiter.run({ peer: id, protocol, isSecond: true, signal }, (onAnswer) =>
          initiator.dialWithEachSecret(protocol, { signal, onAnswer }, connect),
        ),
      );
      this.addCarrier(link);
      return "connected";
    } catch (cause) {
      if (!(cause instanceof DialError || cause instanceof LinkRefused)) throw cause;
      logger.debug({ peer: UniqueId.short(id), problem: cause.message }, "a peer stays relayed");
      return isIntroduced ? "failed" : "denied";
    }
  }

  #punchingRelays(): readonly ConnectedRelay[] {
    return this.#options.routes.source?.connectedRelays?.filter(({ punching }) => punching !== undefined) ?? [];
  }
}

function isRelayed({ links }: RelayedPeer): boolean {
  return [...links.values()].some(({ relay }) => relay !== undefined);
}
