import type { Scope, Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { LinkTable, LinkTableOwner, Neighbour } from "./link-table.ts";
import { encodeNews, FRAME, type News, newsBytes } from "./messages.ts";

/**
 * The size of a frame of news. Small frames show early that a peer reads slowly, and hold up later frames for a short
 * time only.
 */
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

type Neighbours = Pick<LinkTable, "size" | "get" | "all">;

/**
 * Sends changed peer records (*news*) to the neighbours in batches. A frame for each change would be too expensive in a
 * large network, and a neighbour may read more slowly than records change.
 *
 * A neighbour's queue holds only peer ids, each at most once, and a record is looked up when it is sent. A slow
 * neighbour therefore costs little memory, and always gets the newest record.
 *
 * For example, if C's record changes ten times while the link to B is blocked, B gets only the last version.
 */
export class NewsBatcher {
  readonly #neighbours: Neighbours;
  readonly #scope: Scope;
  readonly #newsOf: LinkTableOwner["newsOf"];
  readonly #nowMs: () => number;
  /** Neighbours that get their pending news at the end of this tick. */
  readonly #urgent = new Set<Neighbour>();
  #spreading: { readonly timer: Timer; readonly atMs: number; readonly isNews: boolean } | undefined;
  /** How many spreads may be sent immediately, as of `#creditMs`. */
  #credit = SPREADS_AT_ONCE;
  #creditMs = 0;

  constructor(init: { neighbours: Neighbours; scope: Scope; newsOf: LinkTableOwner["newsOf"]; nowMs: () => number }) {
    this.#neighbours = init.neighbours;
    this.#scope = init.scope;
    this.#newsOf = init.newsOf;
    this.#nowMs = init.nowMs;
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
    const others = this.#neighbours.all().filter((neighbour) => neighbour.id !== id && neighbour.id !== from);
    if (others.length === 0) return;
    for (const { pending } of others) pending.add(id);
    // News about other peers may wait to be batched. Changes to our own entry are sent at the end of the tick.
    if (isAnnouncement) this.#flushWithin(ANNOUNCEMENT_WAIT_MS, false);
    else this.#flushWithin(from === undefined ? 0 : this.#spreadWaitMs(), true);
  }

  /** Sends the pending news of all neighbours, as far as each link has room. */
  flush(): void {
    for (const neighbour of this.#neighbours.all()) this.#flushNeighbour(neighbour);
  }

  /** Continues sending to a neighbour whose link accepts frames again. */
  onDrain(neighbour: Neighbour): void {
    neighbour.isBlocked = false;
    this.#flushNeighbour(neighbour);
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

  /**
   * Sends news to those that have waited longest, a third of all neighbours at most. A neighbour that does not read
   * gets its news in `onDrain`.
   */
  #flushSomeNeighbours(): void {
    const waiting = this.#neighbours
      .all()
      .filter(({ pending, isBlocked, link }) => pending.size > 0 && !isBlocked && link.isOpen);
    waiting.sort((a, b) => a.sentMs - b.sentMs);
    const now = waiting.splice(0, Math.ceil(this.#neighbours.size / ANNOUNCEMENT_PARTS));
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
        const news = this.#newsOf(id);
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
