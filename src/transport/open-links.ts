import { type Env, LIMITS } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { CLOSE, type Link, type LinkClose } from "../wire/index.ts";
import { CarriedStream } from "./multiplexer/carried-stream.ts";
import { carrierRankOf } from "./multiplexer/carrier-kinds.ts";
import { MovableConnection } from "./punching/movable-connection.ts";
import type { Connection } from "./types.ts";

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

export interface Traffic {
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

/**
 * Tracks, counts and closes the links of an endpoint. A link is in `#links` and `#linksByPeer` from the end of its
 * hellos until it has closed. A peer's carriers close after its other links.
 */
export class OpenLinks {
  readonly counters: EndpointCounters = { linksOpened: 0, linksClosed: 0, refused: new Map(), closed: new Map() };
  readonly #links = new Set<Link>();
  readonly #linksByPeer = new Map<PeerId, Set<Link>>();
  /** The traffic of links with a dedicated connection. That of the other links is counted on their carriers. */
  readonly #ownConnections = new Map<Link, Traffic>();
  #closedTraffic: Traffic = { sentBytes: 0, receivedBytes: 0 };
  readonly #clock: Env["clock"];

  constructor(clock: Env["clock"]) {
    this.#clock = clock;
  }

  get all(): ReadonlySet<Link> {
    return this.#links;
  }

  get peers(): readonly PeerId[] {
    return [...this.#linksByPeer.keys()];
  }

  get traffic(): Traffic {
    return [...this.#ownConnections.values()].reduce(withTrafficOf, this.#closedTraffic);
  }

  isLinked(peer: PeerId): boolean {
    return this.#linksByPeer.has(peer);
  }

  ofPeer(peer: PeerId): Iterable<Link> {
    return this.#linksByPeer.get(peer) ?? [];
  }

  add(link: Link, connection: Connection): void {
    this.counters.linksOpened++;
    this.#links.add(link);
    const ofPeer = this.#linksByPeer.get(link.remoteId) ?? new Set();
    this.#linksByPeer.set(link.remoteId, ofPeer.add(link));
    if (!(connection instanceof CarriedStream))
      this.#ownConnections.set(link, connection instanceof MovableConnection ? connection.relayed : link);
  }

  /** Removes a link that has closed with `code`. */
  remove(link: Link, code: number): void {
    this.#links.delete(link);
    const ofPeer = this.#linksByPeer.get(link.remoteId);
    ofPeer?.delete(link);
    if (ofPeer?.size === 0) this.#linksByPeer.delete(link.remoteId);
    const traffic = this.#ownConnections.get(link);
    if (traffic !== undefined) this.#closedTraffic = withTrafficOf(this.#closedTraffic, traffic);
    this.#ownConnections.delete(link);
    this.counters.linksClosed++;
    countCode(this.counters.closed, code);
  }

  countRefusal(code: number): void {
    countCode(this.counters.refused, code);
  }

  cut(peer: PeerId, closeOf: (link: Link) => Pick<LinkClose, "code" | "reason">): void {
    // Carriers close last, because the close frames of the other links travel over them.
    for (const link of [...(this.#linksByPeer.get(peer) ?? [])].sort((a, b) => carrierRankOf(a) - carrierRankOf(b))) {
      const { code, reason } = closeOf(link);
      void link.close(code, reason, CUT_TIMEOUT_MS);
    }
  }

  async closeForShutdown(peer: PeerId): Promise<void> {
    const deadlineUs = this.#clock.monotonicUs() + LIMITS.closeTimeoutMs * 1000;
    // Carriers close last, because the close frames of the other links travel over them.
    for (const rank of [0, 1, 2]) {
      const links = [...this.#links].filter((link) => link.remoteId === peer && carrierRankOf(link) === rank);
      const leftMs = Math.max(1, (deadlineUs - this.#clock.monotonicUs()) / 1000);
      await Promise.all(links.map((link) => link.close(CLOSE.gracefulShutdown, "the node is shutting down", leftMs)));
    }
  }
}

function countCode(counts: Map<number, number>, code: number): void {
  const key = counts.has(code) || counts.size < COUNTED_CODES_MAX ? code : OTHER_CODE;
  counts.set(key, (counts.get(key) ?? 0) + 1);
}

function withTrafficOf(before: Traffic, link: Traffic): Traffic {
  return {
    sentBytes: before.sentBytes + link.sentBytes,
    receivedBytes: before.receivedBytes + link.receivedBytes,
  };
}
