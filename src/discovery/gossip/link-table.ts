import { Buffer } from "node:buffer";
import type { Scope } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { CLOSE, DecodeError, type Link, type LinkClose, type LinkHandlers } from "../../wire/index.ts";
import type { News } from "./messages.ts";
import { NewsBatcher } from "./news-batcher.ts";

/** How long a surplus link between two peers is still read. The peer may have sent frames on it. */
const RETIRED_MS = 500;
/**
 * A link of this age is replaced by a newer one that the same side has dialled. That side has probably lost the older
 * one.
 */
const SETTLED_MS = 2_000;

/** An open link to a peer, and the news queued for it. */
export class Neighbour {
  readonly link: Link;
  readonly upMs: number;
  /**
   * The peers whose newest records are sent next. Only ids wait, so a slow neighbour costs little memory and gets no
   * outdated entries.
   */
  readonly pending = new Set<PeerId>();
  isBlocked = false;
  /** When news was last sent to it. */
  sentMs = 0;
  /**
   * When we asked it to leave. A bootstrap node accepts every newcomer, and asks surplus neighbours to leave once they
   * have other links.
   */
  askedToLeaveMs: number | undefined;
  /** Whether it has asked us to leave. */
  hasAskedUsToLeave = false;

  constructor(link: Link, upMs: number) {
    this.link = link;
    this.upMs = upMs;
  }

  get id(): PeerId {
    return this.link.remoteId;
  }
}

export interface LinkTableOwner {
  /** The newest record of a peer, as it is sent to others. */
  newsOf(id: PeerId): News | undefined;
  onUp(neighbour: Neighbour): void;
  /**
   * Called when the last link to this peer has closed.
   *
   * @param livedMs - how long it was open
   */
  onDown(id: PeerId, close: LinkClose, livedMs: number): void;
  /** @throws DecodeError, which closes the link */
  onFrame(link: Link, kind: number, payload: Uint8Array): void;
  /** Called if a frame cannot be decoded. Its link closes. */
  onViolation(from: PeerId, cause: DecodeError): void;
}

/**
 * Holds the open discovery links, and resolves duplicates. Two peers may dial each other concurrently, and if each
 * closed a different duplicate, they would have no link left.
 *
 * Each neighbour has one current link, and both ends choose the same one, whatever order the links come up in.
 *
 * For example, A and B dial each other, and A has the lower id. Both keep the link that A dialled, and read the other
 * one for `RETIRED_MS`.
 */
export class LinkTable {
  /** Sends gossip over these links. */
  readonly news: NewsBatcher;
  readonly #selfId: PeerId;
  readonly #scope: Scope;
  readonly #owner: LinkTableOwner;
  readonly #nowMs: () => number;
  readonly #neighbours = new Map<PeerId, Neighbour>();
  /** The neighbours sorted by id. Undefined after a change. */
  #sorted: readonly Neighbour[] | undefined;
  /** Surplus links that are read for `RETIRED_MS`. */
  readonly #retired = new Set<Neighbour>();

  constructor(init: { selfId: PeerId; scope: Scope; owner: LinkTableOwner; nowMs: () => number }) {
    this.#selfId = init.selfId;
    this.#scope = init.scope;
    this.#owner = init.owner;
    this.#nowMs = init.nowMs;
    this.news = new NewsBatcher({
      neighbours: this,
      scope: init.scope,
      newsOf: (id) => init.owner.newsOf(id),
      nowMs: init.nowMs,
    });
  }

  get size(): number {
    return this.#neighbours.size;
  }

  get(id: PeerId): Neighbour | undefined {
    return this.#neighbours.get(id);
  }

  /** All neighbours, sorted by id. */
  all(): readonly Neighbour[] {
    this.#sorted ??= [...this.#neighbours.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    return this.#sorted;
  }

  /**
   * Takes a link that is up, whichever side has dialled it. Starts it in this tick, as `Link.start` requires.
   *
   * @param start - replaces `Link.start`
   */
  adopt(link: Link, start = (handlers: LinkHandlers): void => link.start(handlers)): void {
    const neighbour = new Neighbour(link, this.#nowMs());
    const existing = this.#neighbours.get(link.remoteId);
    const isKept = existing === undefined || !existing.link.isOpen || this.#prefersNewLink(link, existing);
    if (isKept) this.#setNeighbour(neighbour);
    start(this.#handlersOf(neighbour));
    if (!isKept) this.#retireSurplusLink(neighbour);
    else {
      if (existing !== undefined) this.#retireSurplusLink(existing);
      this.#owner.onUp(neighbour);
    }
  }

  #setNeighbour(neighbour: Neighbour): void {
    this.#neighbours.set(neighbour.id, neighbour);
    this.#sorted = undefined;
  }

  /** Closes all links. Resolves when their queues are flushed and the links are closed. */
  async close(code: number, reason: string): Promise<void> {
    await Promise.all([...this.all(), ...this.#retired].map(({ link }) => link.close(code, reason)));
  }

  destroy(): void {
    for (const { link } of [...this.all(), ...this.#retired]) link.destroy();
  }

  /**
   * Whether a new link replaces the existing one. Both ends must choose the same link, although the two can come up in
   * a different order at each end.
   *
   * A direct link beats a relayed one. Otherwise the link that the lower id has dialled stays. Of two links from the
   * same side the key material decides, because both ends share it. But an existing link that is older than
   * `SETTLED_MS` is replaced, because the side that dialled again has probably lost it.
   */
  #prefersNewLink(link: Link, existing: Neighbour): boolean {
    if ((link.relay === undefined) !== (existing.link.relay === undefined)) return link.relay === undefined;
    if (link.isInitiator !== existing.link.isInitiator) return this.#isDialledByLowerId(link);
    if (this.#nowMs() - existing.upMs > SETTLED_MS) return true;
    return Buffer.compare(tieBreak(link), tieBreak(existing.link)) > 0;
  }

  #isDialledByLowerId(link: Link): boolean {
    const hasLowerId = this.#selfId < link.remoteId;
    return link.isInitiator ? hasLowerId : !hasLowerId;
  }

  #handlersOf(neighbour: Neighbour): LinkHandlers {
    const { link } = neighbour;
    return {
      onFrame: (kind, payload) => {
        try {
          this.#owner.onFrame(link, kind, payload);
        } catch (cause) {
          if (cause instanceof DecodeError) this.#owner.onViolation(link.remoteId, cause);
          throw cause;
        }
      },
      onDrain: () => this.news.onDrain(neighbour),
      onClose: (close) => {
        this.#retired.delete(neighbour);
        if (this.#neighbours.get(link.remoteId) !== neighbour) return;
        this.#neighbours.delete(link.remoteId);
        this.#sorted = undefined;
        if (!this.#reuseRetiredLink(link.remoteId))
          this.#owner.onDown(link.remoteId, close, this.#nowMs() - neighbour.upMs);
      },
    };
  }

  #retireSurplusLink(neighbour: Neighbour): void {
    const { id, link } = neighbour;
    if (!link.isOpen) return;
    this.#retired.add(neighbour);
    this.#scope.after(RETIRED_MS, () => {
      if (this.#neighbours.get(id) !== neighbour) void link.close(CLOSE.success, "duplicate link");
    });
  }

  /**
   * Reuses a surplus link after the preferred one has closed. This happens if the peer had dialled two of our addresses
   * concurrently, and abandoned the link that we preferred.
   */
  #reuseRetiredLink(id: PeerId): boolean {
    const other = [...this.#retired].find((retired) => retired.id === id && retired.link.isOpen);
    if (other === undefined) return false;
    this.#retired.delete(other);
    this.#setNeighbour(other);
    this.#owner.onUp(other);
    return true;
  }
}

function tieBreak(link: Link): Uint8Array {
  return link.exportKey("mosaik/discovery/settle", new Uint8Array(0), 16);
}
