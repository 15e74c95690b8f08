import { Buffer } from "node:buffer";
import { type DirectoryChange, describePeer, type PeerDirectory } from "../discovery/index.ts";
import { backoffMs, type Env, type Logger, MosaikError, orAborted, type Scope, type Timer } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import {
  type Circuit,
  DialError,
  type Endpoint,
  LinkRefused,
  type PunchEvents,
  RelayFull,
  type Transport,
} from "../transport/index.ts";
import { CLOSE, type Link, type LinkClose } from "../wire/index.ts";
import { RELAY_PROTOCOL } from "./messages.ts";
import { RelayLink } from "./relay-link.ts";

/** A node names this many relays, so that it stays reachable when one fails. */
const RELAYS = 2;
const RETRY_MS = { firstMs: 200, maxMs: 30_000 };
/** The back-off while no other relay is left, and this node may be unreachable. */
const URGENT_RETRY_MS = { firstMs: 200, maxMs: 3_000 };
/** If a dial takes longer, the next relay is dialed too. */
const SLOW_MS = 1_000;
/** A link that closes sooner counts as a failed dial. */
const STEADY_US = 10_000_000;
/** Links that come up within this time are announced in one entry, because each entry is sent to the whole network. */
const ANNOUNCE_AFTER_MS = 100;
/** How often links to other relays than the named ones are released. */
const RELEASE_MS = 60_000;
/** This many consecutive failures are logged, once. */
const FAILURES_LOGGED = 5;

export interface RelayClientOptions {
  readonly env: Env;
  readonly scope: Scope;
  readonly logger: Logger;
  readonly endpoint: Endpoint;
  readonly transport: Transport;
  readonly directory: PeerDirectory;
  readonly punchEvents: PunchEvents;
}

/** A relay in the catalog. */
interface Candidate {
  readonly id: PeerId;
  /** A hash of both ids. Each node prefers different relays, and few nodes switch when a relay joins or leaves. */
  readonly rank: string;
  startMs: number;
  link: RelayLink | undefined;
  dialing: Promise<RelayLink | DialError> | undefined;
  isSlow: boolean;
  failures: number;
  /** Set during the back-off. */
  pause: Timer | undefined;
  /** The host at which the relay last saw this node. Empty unless it punches. */
  seenAt?: string;
  /** Set if the relay rejected the last link because it has too many. */
  full?: RelayFull | undefined;
}

/** Keeps links to two relays and names them in this node's entry. Links to any other relay when a dial needs it. */
export class RelayClient {
  readonly #options: RelayClientOptions;
  /** Sorted by rank. */
  #candidates: readonly Candidate[] = [];
  #announcing: Timer | undefined;
  #releasing: Timer | undefined;

  constructor(options: RelayClientOptions) {
    this.#options = options;
    options.directory.onChange((change) => this.#onPeerChange(change));
  }

  get links(): readonly RelayLink[] {
    return this.#candidates.flatMap(({ link }) => link ?? []);
  }

  isLinked(relay: PeerId): boolean {
    return this.#findCandidate(relay)?.link !== undefined;
  }

  /**
   * @param signal - must have a deadline
   * @throws DialError; the reason of `signal`
   */
  async request(relay: PeerId, target: PeerId, signal: AbortSignal, isEssential: boolean): Promise<Circuit> {
    const candidate = this.#findCandidate(relay);
    if (candidate === undefined) throw new DialError("unreachable", "the relay is not in the network");
    const link = candidate.link ?? (await orAborted(this.#joinOrStartDial(candidate), signal));
    if (link instanceof DialError) throw link;
    return link.request(target, signal, isEssential);
  }

  #findCandidate(relay: PeerId): Candidate | undefined {
    return this.#candidates.find(({ id }) => id === relay);
  }

  #onPeerChange({ type, entry }: DirectoryChange): void {
    const { id, version, isRelay } = entry;
    const known = this.#findCandidate(id);
    if (type === "left" || isRelay !== true) {
      // An open link stays, because discovery may have dropped a relay that is still working.
      if (known === undefined || known.link !== undefined) return;
      this.#removeCandidate(known);
    } else if (known === undefined) this.#addCandidate(id, version.startMs);
    else if (known.startMs !== version.startMs) {
      known.pause?.cancel();
      Object.assign(known, { startMs: version.startMs, failures: 0, pause: undefined });
    } else return;
    this.#dialBestRelays();
  }

  #addCandidate(id: PeerId, startMs: number): void {
    const rank = UniqueId.from(`relay ${id} for ${this.#options.directory.selfId}`);
    const unused = { link: undefined, dialing: undefined, isSlow: false, failures: 0, pause: undefined };
    const added: Candidate = { id, rank, startMs, ...unused };
    this.#candidates = [...this.#candidates, added].sort((a, b) => (a.rank < b.rank ? -1 : 1));
    this.#releasing ??= this.#options.scope.every(RELEASE_MS, () => this.#releaseSurplusRelays());
  }

  #removeCandidate(candidate: Candidate): void {
    candidate.pause?.cancel();
    this.#candidates = this.#candidates.filter((other) => other !== candidate);
  }

  /** Dials the best relays. One that is slow or has failed does not count, so the next one is dialed too. */
  #dialBestRelays(): void {
    let missing = RELAYS;
    for (const candidate of this.#candidates) {
      if (missing === 0) return;
      if (candidate.link === undefined) void this.#joinOrStartDial(candidate);
      if (candidate.link !== undefined || (candidate.failures === 0 && !candidate.isSlow)) missing--;
    }
  }

  /** Callers share one dial. The promise never rejects. */
  #joinOrStartDial(candidate: Candidate): Promise<RelayLink | DialError> {
    const { scope } = this.#options;
    if (candidate.pause !== undefined || scope.isClosed)
      return Promise.resolve(candidate.full ?? new DialError("unreachable", "the relay is not reachable"));
    candidate.dialing ??= new Promise((resolve) => scope.spawn(() => this.#dialRelay(candidate).then(resolve)));
    return candidate.dialing;
  }

  async #dialRelay(candidate: Candidate): Promise<RelayLink | DialError> {
    const { endpoint, directory, scope } = this.#options;
    const { id } = candidate;
    const peer = { id, addresses: directory.get(id)?.addresses ?? [] };
    const slow = scope.after(SLOW_MS, () => {
      candidate.isSlow = true;
      this.#dialBestRelays();
    });
    try {
      const link = await endpoint.dial(peer, RELAY_PROTOCOL, { signal: scope.signal, isDirect: true });
      return this.#adoptLink(candidate, link);
    } catch (cause) {
      if (scope.isClosed) return new DialError("unreachable", "the network is closed");
      if (!(cause instanceof DialError || cause instanceof LinkRefused)) throw cause;
      // The relay may lack this node's entry, which its `require` needs.
      if (cause instanceof LinkRefused && cause.close.code === CLOSE.unknownPeer) directory.introduce(id);
      candidate.dialing = undefined;
      this.#onFailed(candidate, cause.message, cause instanceof LinkRefused ? cause.close : undefined);
      return candidate.full ?? new DialError("unreachable", `the relay is not reachable (${cause.message})`);
    } finally {
      slow.cancel();
      candidate.isSlow = false;
    }
  }

  #adoptLink(candidate: Candidate, link: Link): RelayLink {
    const { env, directory, punchEvents } = this.#options;
    const upUs = env.clock.monotonicUs();
    candidate.dialing = undefined;
    candidate.link = new RelayLink(link, this.#options, (close) => {
      candidate.link = undefined;
      this.#announceRelaysSoon();
      if (directory.get(candidate.id)?.isRelay !== true) this.#removeCandidate(candidate);
      const isSteady = env.clock.monotonicUs() - upUs >= STEADY_US;
      if (isSteady) candidate.failures = 0;
      if (isSteady && close.code === CLOSE.success) this.#dialBestRelays();
      else this.#onFailed(candidate, close.reason, close);
    });
    // The relay has left the catalog during the dial.
    if (!this.#candidates.includes(candidate)) link.destroy();
    this.#announceRelaysSoon();
    const [before = "", now] = [candidate.seenAt, Buffer.from(link.remotePayload).toString()];
    candidate.seenAt = now;
    punchEvents.onRelayLink(candidate.link, before !== "" && now !== "" && now !== before);
    return candidate.link;
  }

  #onFailed(candidate: Candidate, problem: string, close: LinkClose | undefined): void {
    const { env, scope, logger, directory } = this.#options;
    candidate.full = close?.by === "peer" && close.code === CLOSE.overloaded ? new RelayFull(close.reason) : undefined;
    if (++candidate.failures === FAILURES_LOGGED) {
      const relay = describePeer(candidate.id, directory.get(candidate.id));
      const fix =
        candidate.full === undefined
          ? "a relay needs an address that all nodes can reach"
          : "it is full, so add another";
      logger.info({ problem }, `cannot connect to the relay ${relay}; ${fix}`);
    }
    const bounds = this.links.length === 0 ? URGENT_RETRY_MS : RETRY_MS;
    candidate.pause = scope.after(backoffMs(candidate.failures, bounds, env.random), () => {
      candidate.pause = undefined;
      this.#dialBestRelays();
    });
    this.#dialBestRelays();
  }

  #announceRelaysSoon(): void {
    const { scope, directory, logger } = this.#options;
    this.#announcing ??= scope.after(ANNOUNCE_AFTER_MS, () => {
      this.#announcing = undefined;
      const named = this.links.slice(0, RELAYS);
      try {
        directory.advertiseRelays(named.map(({ link }) => link.remoteId));
      } catch (cause) {
        if (!MosaikError.is(cause, "too-large")) throw cause;
        logger.warn({ cause }, "this node's relays do not fit in its catalog entry, so some peers may not reach it");
      }
    });
  }

  #releaseSurplusRelays(): void {
    for (const link of this.links.slice(RELAYS)) link.release();
  }
}
