import { Buffer } from "node:buffer";
import type { Scope, Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { CLOSE, DecodeError, type Link, type LinkClose, type LinkHandlers } from "../../wire/index.ts";
import { encodeNews, FRAME, type News, newsBytes } from "./messages.ts";

/** The size of a frame of news. Small frames show early that a peer reads slowly, and hold up later frames for a short time only. */
const NEWS_FRAME_BYTES = 64 * 1024;
const NEWS_FRAME_ITEMS = 64;
/**
 * News for all neighbours is sent at the end of the tick, up to this many times in a row. After that it is sent every
 * `SPREAD_EVERY_MS`, plus a millisecond per neighbour. This batches many records per frame while hundreds of nodes
 * join; a frame for each would cost more than all other work.
 */
const SPREADS_AT_ONCE = 8;
const SPREAD_EVERY_MS = 50;
/** An announcement only shows that a peer is alive. It can wait, because peers expire after minutes. */
const ANNOUNCEMENT_WAIT_MS = 2_000;
/**
 * Every `ANNOUNCEMENT_WAIT_MS`, announcements are sent to one neighbour in three. Most of the others get them elsewhere
 * meanwhile. This saves frames, and a small frame costs about as much as a larger one.
 */
const ANNOUNCEMENT_PARTS = 3;
/** How long a surplus link between two peers is still read. The peer may have sent frames on it. */
const RETIRED_MS = 500;
/** A link of this age is replaced by a newer one that the same side has dialled. That side has probably lost the older one. */
const SETTLED_MS = 2_000;

/** An open link to a peer, and the news queued for it. */
export class Neighbour {
  readonly link: Link;
  readonly upMs: number;
  /** The peers whose newest records are sent next. Only ids wait, so a slow neighbour costs little memory and gets no outdated entries. */
  readonly pending = new Set<PeerId>();
  isBlocked = false;
  /** When news was last sent to it. */
  sentMs = 0;
  /** When we asked it to leave. A bootstrap node accepts every newcomer, and asks surplus neighbours to leave once they have other links. */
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
  /** Called when the last link to this peer has closed. @param livedMs - how long it was open */
  onDown(id: PeerId, close: LinkClose, livedMs: number): void;
  /** @throws DecodeError, which closes the link */
  onFrame(link: Link, kind: number, payload: Uint8Array): void;
  /** Called if a frame cannot be decoded. Its link closes. */
  onViolation(from: PeerId, cause: DecodeError): void;
}

/**
 * Holds the open discovery links, and sends gossip over them in batches. Two peers may dial each other concurrently,
 * and if each closed a different duplicate, they would have no link left. A neighbour may also read more slowly than
 * records change.
 *
 * Each neighbour has one current link, and both ends choose the same one, whatever order the links come up in. Its
 * queue holds only peer ids, so a slow neighbour costs little memory and always gets the newest record.
 *
 * For example, A and B dial each other, and A has the lower id. Both keep the link that A dialled, and read the other
 * one for `RETIRED_MS`. If C's record then changes ten times while B's link is blocked, B gets only the last version.
 */
export class LinkTable {
  readonly #selfId: PeerId;
  readonly #scope: Scope;
  readonly #owner: LinkTableOwner;
  readonly #nowMs: () => number;
  readonly #neighbours = new Map<PeerId, Neighbour>();
  /** The neighbours sorted by id. Undefined after a change. */
  #sorted: readonly Neighbour[] | undefined;
  /** Surplus links that are read for `RETIRED_MS`. */
  readonly #retired = new Set<Neighbour>();
  /** Neighbours that get their pending news at the end of this tick. */
  readonly #urgent = new Set<Neighbour>();
  #spreading: { readonly timer: Timer; readonly atMs: number; readonly isNews: boolean } | undefined;
  /** How many spreads may be sent immediately, as of `#creditMs`. */
  #credit = SPREADS_AT_ONCE;
  #creditMs = 0;

  constructor(init: { selfId: PeerId; scope: Scope; owner: LinkTableOwner; nowMs: () => number }) {
    this.#selfId = init.selfId;
    this.#scope = init.scope;
    this.#owner = init.owner;
    this.#nowMs = init.nowMs;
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

  /** Takes a link that is up, whichever side has dialled it. Starts it in this tick, as `Link.start` requires. @param start - replaces `Link.start` */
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

  /** Sends the newest record of peer `id` to neighbour `to` at the end of the tick. Both may be the same peer. */
  enqueue(to: PeerId, id: PeerId): void {
    const neighbour = this.#neighbours.get(to);
    if (neighbour === undefined) return;
    neighbour.pending.add(id);
    if (this.#urgent.size === 0) this.#scope.after(0, () => this.#flushUrgent());
    this.#urgent.add(neighbour);
  }

  /** Writes what is pending for a neighbour now, and not at the end of the tick. */
  flushTo(id: PeerId): void {
    const neighbour = this.#neighbours.get(id);
    if (neighbour === undefined) return;
    this.#flushNeighbour(neighbour);
    neighbour.link.flush();
  }

  /**
   * Sends the newest record of peer `id` to all neighbours except that peer and `from`.
   *
   * @param isAnnouncement - the record only shows that the peer is alive, so it can wait
   */
  spread(id: PeerId, from: PeerId | undefined, isAnnouncement = false): void {
    const others = [...this.#neighbours.values()].filter((neighbour) => neighbour.id !== id && neighbour.id !== from);
    if (others.length === 0) return;
    for (const { pending } of others) pending.add(id);
    // News about other peers may wait to be batched. Changes to our own entry are sent at the end of the tick.
    if (isAnnouncement) this.#flushWithin(ANNOUNCEMENT_WAIT_MS, false);
    else this.#flushWithin(from === undefined ? 0 : this.#spreadWaitMs(), true);
  }

  /** Sends the pending news of all neighbours, as far as each link has room. */
  flush(): void {
    for (const neighbour of this.all()) this.#flushNeighbour(neighbour);
  }

  /** Closes all links. Resolves when their queues are flushed and the links are closed. */
  async close(code: number, reason: string): Promise<void> {
    await Promise.all([...this.all(), ...this.#retired].map(({ link }) => link.close(code, reason)));
  }

  destroy(): void {
    for (const { link } of [...this.all(), ...this.#retired]) link.destroy();
  }

  /**
   * Whether a new link replaces the existing one. Both ends must choose the same link, although the two can come up in a different order at each end.
   *
   * A direct link beats a relayed one. Otherwise the link that the lower id has dialled stays. Of two links from the same side the key material decides,
   * because both ends share it. But an existing link that is older than `SETTLED_MS` is replaced, because the side that dialled again has probably lost it.
   */
  #prefersNewLink(link: Link, existing: Neighbour): boolean {
    if ((link.relay === undefined) !== (existing.link.relay === undefined)) return link.relay === undefined;
    // Each side has dialled one link. The new one wins if the peer with the lower id dialled it.
    if (link.isInitiator !== existing.link.isInitiator) return link.isInitiator === this.#selfId < link.remoteId;
    if (this.#nowMs() - existing.upMs > SETTLED_MS) return true;
    return Buffer.compare(tieBreak(link), tieBreak(existing.link)) > 0;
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
      onDrain: () => {
        neighbour.isBlocked = false;
        this.#flushNeighbour(neighbour);
      },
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

  #flushUrgent(): void {
    const hurried = [...this.#urgent];
    this.#urgent.clear();
    for (const neighbour of hurried) this.#flushNeighbour(neighbour);
  }

  /**
   * Sends pending news after `waitMs` at the latest. With 0 it is sent after the pending input, so that news that
   * arrives together is sent in one frame.
   *
   * @param isNews - false if only announcements are pending
   */
  #flushWithin(waitMs: number, isNews: boolean): void {
    const before = this.#spreading;
    const atMs = this.#nowMs() + waitMs;
    // A flush for news also sends announcements.
    if (before !== undefined && (!isNews || (before.isNews && before.atMs <= atMs))) return;
    before?.timer.cancel();
    const timer = this.#scope.after(waitMs, () => {
      this.#spreading = undefined;
      this.#credit -= 1;
      if (isNews) this.flush();
      else this.#flushSomeNeighbours();
    });
    this.#spreading = { timer, atMs, isNews };
  }

  /** Sends news to those that have waited longest, a third of all neighbours at most. A neighbour that does not read gets its news in `onDrain`. */
  #flushSomeNeighbours(): void {
    const waiting = this.all().filter(({ pending, isBlocked, link }) => pending.size > 0 && !isBlocked && link.isOpen);
    waiting.sort((a, b) => a.sentMs - b.sentMs);
    const now = waiting.splice(0, Math.ceil(this.size / ANNOUNCEMENT_PARTS));
    for (const neighbour of now) this.#flushNeighbour(neighbour);
    if (waiting.length > 0) this.#flushWithin(ANNOUNCEMENT_WAIT_MS, false);
  }

  #spreadWaitMs(): number {
    const nowMs = this.#nowMs();
    const everyMs = SPREAD_EVERY_MS + this.#neighbours.size;
    this.#credit = Math.min(SPREADS_AT_ONCE, this.#credit + (nowMs - this.#creditMs) / everyMs);
    this.#creditMs = nowMs;
    return this.#credit >= 1 ? 0 : Math.ceil((1 - this.#credit) * everyMs);
  }

  #flushNeighbour(neighbour: Neighbour): void {
    const { link, pending } = neighbour;
    while (pending.size > 0 && !neighbour.isBlocked && link.isOpen) {
      const batch: News[] = [];
      let bytes = 0;
      for (const id of [...pending].slice(0, NEWS_FRAME_ITEMS).sort()) {
        const news = this.#owner.newsOf(id);
        const size = news === undefined ? 0 : newsBytes(news);
        if (batch.length > 0 && bytes + size > NEWS_FRAME_BYTES) break;
        pending.delete(id);
        bytes += size;
        if (news !== undefined) batch.push(news);
      }
      if (batch.length === 0) continue;
      neighbour.sentMs = this.#nowMs();
      neighbour.isBlocked = !link.send(FRAME.news, encodeNews(batch));
    }
  }
}

function tieBreak(link: Link): Uint8Array {
  return link.exportKey("mosaik/discovery/settle", new Uint8Array(0), 16);
}
