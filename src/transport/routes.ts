import { type Env, LIMITS, type Timer, withTimeout } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import type { Link } from "../wire/index.ts";
import { parseAddress } from "./address.ts";
import type { CircuitSource } from "./endpoint-types.ts";
import { type DialRoute, type OnProgress, ROUTE_HEAD_START_MS, raceRoutes } from "./route-race.ts";
import { type Address, type Circuit, DialError, RelayFull } from "./types.ts";

/**
 * How often relayed peers are tried directly. After a failure, dials use a relay without a head start for this long.
 */
const RETRY_DIRECT_MS = 60_000;
/** The wait before a peer that dialed this node is tried at its addresses. Its entry may arrive after its link. */
const LOCATE_AFTER_MS = 500;

export interface RoutesOptions {
  readonly env: Env;
  /** The addresses on which this node listens. */
  readonly ownAddresses: () => readonly Address[];
  /** The relayed links that their protocols would replace with direct ones. */
  readonly movableLinks: () => readonly Link[];
  /** The links whose protocols need to know when the peer has exited. */
  readonly watchedLinks: () => readonly Link[];
  /** Resolves with true if the peer proves its id at one of the addresses. Never rejects. */
  readonly answersDirectly: (peer: PeerId, addresses: readonly Address[], protocol: string) => Promise<boolean>;
  readonly onDirect: (peer: PeerId) => void;
  readonly isSilent: (relay: PeerId) => boolean;
}

/** The ways to open one link. */
export interface Ways {
  /**
   * Races the peer's addresses.
   *
   * @param onTry - must be called with each numeric address
   */
  readonly direct: (signal: AbortSignal, onProgress: OnProgress, onTry: (address: Address) => void) => Promise<Link>;
  /** @param circuit - returns a new circuit for each connection */
  readonly relayed: (signal: AbortSignal, onProgress: OnProgress, circuit: () => Promise<Circuit>) => Promise<Link>;
  readonly isEssential: boolean;
}

/** Decides when a dial uses a relay, and notices when a relayed peer becomes directly reachable. */
export class Routes {
  source: CircuitSource | undefined;
  readonly #options: RoutesOptions;
  /** When a direct dial last failed, for peers that a relay reached. */
  readonly #failedUs = new Map<PeerId, number>();
  /** The host at the other end of the last direct connection with each peer. */
  readonly #lastHosts = new Map<PeerId, string>();
  /**
   * The addresses at which each peer proved its id to a dial of this node. A peer with a forwarded port connects from a
   * different host.
   */
  readonly #reached = new Map<PeerId, readonly Address[]>();
  /** The peers that `locate` was called with. */
  readonly #wanted = new Map<PeerId, true>();
  /** The addresses at which `#probePeerAddressesOnce` last tried each peer. */
  readonly #located = new Map<PeerId, string>();
  #ownAddresses: readonly Address[] = [];
  #locating: Timer | undefined;
  readonly #probing = new Set<PeerId>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: RoutesOptions) {
    this.#options = options;
  }

  /** Tries the peer's addresses, and then each of its relays. */
  dial(peer: PeerId, signal: AbortSignal, ways: Ways): Promise<Link> {
    const { source } = this;
    if (source?.hasRelays === true) return this.#raceDirectAndRelays(source, peer, signal, ways);
    return ways.direct(signal, noop, noop);
  }

  /** Called with each new link. */
  onLink({ remoteId, remoteAddress, relay, isInitiator }: Link): void {
    this.checkOwnAddresses();
    const host = parseAddress(remoteAddress)?.host;
    const isFromElsewhere = host === undefined || this.#reached.get(remoteId)?.map(hostOf).includes(host) === false;
    if (!isInitiator && isFromElsewhere) this.#forgetHosts(remoteId);
    if (relay !== undefined) this.#scheduleDirectProbe();
    else if (host !== undefined) setNewest(this.#lastHosts, remoteId, host);
    this.#scheduleAddressProbes();
  }

  /** Called when a peer has proved its id at a numeric address that this node dialed. */
  onReached(peer: PeerId, address: Address): void {
    const others = this.reachedAt(peer).filter((other) => other !== address);
    setNewest(this.#reached, peer, [address, ...others].slice(0, LIMITS.addressesMax));
  }

  /** The numeric addresses at which this node has reached the peer, since either of them last seemed to move. */
  reachedAt(peer: PeerId): readonly Address[] {
    this.checkOwnAddresses();
    return this.#reached.get(peer) ?? [];
  }

  /** See `Endpoint.locate`. */
  locate(peer: PeerId): void {
    setNewest(this.#wanted, peer, true);
    this.#scheduleAddressProbes();
  }

  /**
   * The peers behind a silent relay are about to be dialed again. Their addresses get no head start, because they have
   * needed a relay so far.
   */
  onRelaySilent(relay: PeerId): void {
    for (const link of this.#options.movableLinks())
      if (link.relay === relay) setNewest(this.#failedUs, link.remoteId, this.#nowUs());
  }

  /** A node that has lost an address may be on another LAN now, where private addresses belong to other hosts. */
  checkOwnAddresses(): void {
    const [before, now] = [this.#ownAddresses, this.#options.ownAddresses()];
    this.#ownAddresses = now;
    if (before.every((address) => now.includes(address))) return;
    for (const known of [this.#lastHosts, this.#reached, this.#located]) known.clear();
    this.#scheduleAddressProbes();
  }

  /** The timer of direct probes runs from a relayed link until the first check that finds none. */
  get usesRelays(): boolean {
    return this.#timer !== undefined;
  }

  hasReached(peer: PeerId): boolean {
    return this.#reached.has(peer);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#locating?.cancel();
  }

  async #raceDirectAndRelays(source: CircuitSource, peer: PeerId, signal: AbortSignal, ways: Ways): Promise<Link> {
    const { env } = this.#options;
    const isKnownToFail = this.#nowUs() - (this.#failedUs.get(peer) ?? -Infinity) < RETRY_DIRECT_MS * 1_000;
    const hosts = new Set<string>();
    const asked = new Set<PeerId>();
    const failures: string[] = [];
    let isRelayFull = false;
    let directFailure: unknown;
    let directLink: Link | undefined;
    const direct: DialRoute<Link> = async (either, onProgress) => {
      try {
        directLink = await ways.direct(either, onProgress, (address) => hosts.add(hostOf(address)));
        return directLink;
      } catch (cause) {
        directFailure = cause;
        throw cause;
      }
    };
    const nextRelay = (): DialRoute<Link> | undefined => {
      const left = source.relaysOf(peer).filter((id) => !asked.has(id));
      const relay = left.find((id) => !this.#options.isSilent(id)) ?? left[0];
      if (relay === undefined || asked.size >= LIMITS.entryRelaysMax) return undefined;
      asked.add(relay);
      return (either, onProgress) =>
        ways
          .relayed(either, onProgress, () =>
            this.#requestCircuit((limited) => source.request(relay, peer, limited, ways.isEssential), either),
          )
          .catch((cause: unknown) => {
            if (cause instanceof DialError) failures.push(`relay ${UniqueId.short(relay)}: ${cause.message}`);
            isRelayFull ||= cause instanceof RelayFull;
            throw cause;
          });
    };
    const first = [direct];
    try {
      const link = await raceRoutes<Link>({
        ...{ env, signal, next: () => first.pop() ?? nextRelay() },
        firstMs: isKnownToFail ? 0 : ROUTE_HEAD_START_MS,
        discard: (late) => late.destroy(),
      });
      if (link === directLink) this.#failedUs.delete(peer);
      else if (!isKnownToFail) setNewest(this.#failedUs, peer, this.#nowUs());
      if (link !== directLink && link.relay !== undefined) this.#forgetHosts(peer);
      return link;
    } catch (cause) {
      if (signal.aborted || !(cause instanceof DialError) || !(directFailure instanceof DialError)) throw cause;
      const message = [directFailure.message, ...failures].join("; ");
      if (isRelayFull) throw new RelayFull(message);
      // Callers take a refused connection or a different peer as proof that the process has exited. Private addresses
      // repeat behind each NAT, so that holds only at a host where the peer is known to have been.
      this.checkOwnAddresses();
      if (this.#wasSeenAt(peer, hosts)) throw directFailure;
      const isElsewhere = directFailure.failure === "self" || directFailure.failure === "wrong-peer";
      throw new DialError(isElsewhere ? "unreachable" : directFailure.failure, message);
    }
  }

  #wasSeenAt(peer: PeerId, hosts: ReadonlySet<string>): boolean {
    return [this.#lastHosts.get(peer) ?? "", ...this.reachedAt(peer).map(hostOf)].some((host) => hosts.has(host));
  }

  /**
   * The peer was linked by another route, so it may have moved. If it has not, `#probePeerAddressesOnce` finds it
   * again.
   */
  #forgetHosts(peer: PeerId): void {
    const wasKnown = [this.#lastHosts.delete(peer), this.#reached.delete(peer)].includes(true);
    if (!wasKnown) return;
    this.#located.delete(peer);
    this.#scheduleAddressProbes();
  }

  #scheduleAddressProbes(): void {
    if (this.#isClosed || (this.source?.hasRelays !== true && this.#wanted.size === 0)) return;
    this.#locating ??= this.#options.env.after(LOCATE_AFTER_MS, () => {
      this.#locating = undefined;
      for (const link of this.#options.watchedLinks()) this.#probePeerAddressesOnce(link);
    });
  }

  /**
   * Tries a peer once at its addresses, unless it is known to have been at one. Otherwise no failed dial could ever
   * prove its exit.
   */
  #probePeerAddressesOnce({ remoteId: peer, protocol }: Link): void {
    const addresses = this.source?.addressesOf(peer) ?? [];
    const isWanted = this.#wanted.has(peer);
    if (!isWanted && this.source?.hasRelays !== true) return;
    if (addresses.length === 0 || this.#located.get(peer) === addresses.join()) return;
    setNewest(this.#located, peer, addresses.join());
    if ((isWanted && !this.hasReached(peer)) || !this.#wasSeenAt(peer, new Set(addresses.map(hostOf))))
      void this.#options.answersDirectly(peer, addresses, protocol);
  }

  #requestCircuit(ask: (signal: AbortSignal) => Promise<Circuit>, signal: AbortSignal): Promise<Circuit> {
    const reason = (): DialError => new DialError("unreachable", "the relay did not answer");
    const limit = { timeoutMs: LIMITS.handshakeTimeoutMs, signal, reason };
    return withTimeout(this.#options.env, limit, ask);
  }

  #scheduleDirectProbe(): void {
    if (this.#isClosed) return;
    this.#timer ??= this.#options.env.after(RETRY_DIRECT_MS, () => {
      this.#timer = undefined;
      const links = this.#options.movableLinks();
      if (links.length > 0) this.#scheduleDirectProbe();
      for (const link of links) if (!this.#probing.has(link.remoteId)) void this.#probeDirectRoute(link);
    });
  }

  async #probeDirectRoute({ remoteId: peer, protocol }: Link): Promise<void> {
    this.#probing.add(peer);
    const isDirect = await this.#options.answersDirectly(peer, this.source?.addressesOf(peer) ?? [], protocol);
    this.#probing.delete(peer);
    if (this.#isClosed) return;
    if (!isDirect) return setNewest(this.#failedUs, peer, this.#nowUs());
    this.#failedUs.delete(peer);
    this.#options.onDirect(peer);
  }

  #nowUs(): number {
    return this.#options.env.clock.monotonicUs();
  }
}

const noop = (): void => {};
const hostOf = (address: Address): string => parseAddress(address)?.host ?? address;

/** Sets a value in a bounded map, which drops the peer that was set longest ago. */
export function setNewest<T>(map: Map<PeerId, T>, peer: PeerId, value: T): void {
  map.delete(peer);
  if (map.size >= LIMITS.reachedAddressesMax) map.delete(map.keys().next().value as PeerId);
  map.set(peer, value);
}
