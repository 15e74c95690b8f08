import { checkFields, wrongCall } from "../../env/index.ts";
import { viewOf } from "../definition.ts";
import { resumeAt } from "../member/resume-from-position.ts";
import type { ChangeBuffer } from "../member/watches.ts";
import type { WatchType } from "../remote-methods.ts";
import { type Collection, ListCollection } from "../state/index.ts";
import { prefixFilterOf } from "../views/scan.ts";
import { type Synced, syncedAt, wantsSynced } from "../views/synced.ts";
import { flagOf, quoted } from "./calls.ts";
import type { ChangeFeed, FeedPlace, FeedReader } from "./change-feed.ts";
import type { AnyView, Exposed } from "./exposed.ts";
import type { RemoteHost } from "./host.ts";

const OPTIONS: Record<WatchType, readonly string[]> = { entries: ["initial", "synced"], list: ["since"], value: [] };
/** A capture copies one reference per entry, until a collection is large enough to share its pages. */
const CAPTURE = { entryBytes: 8, entriesMax: 16_384 } as const;

/**
 * One remote watcher. The view's ordinary buffer makes its events, but gets each change from the shared feed only when
 * the client is ready for it.
 */
export class RemoteWatch implements FeedReader {
  readonly type: WatchType;
  readonly position: number;
  /**
   * For a list, the number of items that precede the watch. A client that resumes can tell from it that it has missed a
   * deletion.
   */
  readonly earlierItems: number;
  /** The memory that it needs until it has sent the initial entries. */
  readonly initialBytes: number;
  readonly onLost: () => void;
  readonly #feed: ChangeFeed;
  readonly #buffer: ChangeBuffer<unknown>;
  #place: FeedPlace;
  #synced: Synced | undefined;

  /** The replica must have reached `since`, or be current. */
  constructor(host: RemoteHost, exposed: Exposed, options: unknown, onLost: () => void) {
    const { watch: type, pages } = exposed.methods;
    if (type === undefined) throw wrongCall("watch", `a remote client cannot watch ${quoted(exposed.name)}`);
    checkFields(options, "options", [...OPTIONS[type], ...(pages?.keys?.options ?? [])]);
    const { initial, prefix, since } = options as AnyView;
    const replica = host.member.replicaViewOf(exposed.name);
    const given =
      type === "entries"
        ? { initial: flagOf("initial", initial ?? false), where: prefixFilterOf(prefix) }
        : type === "list"
          ? { since: since ?? undefined }
          : {};
    if (wantsSynced(options)) this.#synced = syncedAt(replica.now?.changedAt);
    // This view's `watch` returns its buffer instead of subscribing it.
    const access = Object.assign(Object.create(exposed.access), { watch: (_: string, buffer: object) => buffer });
    this.#buffer = (viewOf(exposed.view, access) as { watch(options: unknown): ChangeBuffer<unknown> }).watch(given);
    if (this.#buffer.resumable?.since) {
      this.#buffer.resumable.pause();
      resumeAt(this.#buffer.resumable, replica);
    }
    this.type = type;
    this.position = replica.position;
    this.earlierItems = itemsUpTo(replica.now, (since as number | undefined) ?? replica.position);
    this.initialBytes =
      initial === true ? CAPTURE.entryBytes * Math.min(replica.now?.size ?? 0, CAPTURE.entriesMax) : 0;
    this.onLost = onLost;
    this.#feed = exposed.feed;
    this.#feed.join(this);
    this.#place = this.#feed.end;
  }

  get behindBytes(): number {
    return this.#feed.end.bytes - this.#place.bytes;
  }

  /**
   * Does one small step.
   *
   * @returns an event, `more` if another step may find one, or undefined if it has caught up
   */
  next(): { readonly event: unknown } | "more" | undefined {
    const found = this.#buffer.take();
    if (found !== undefined)
      return this.#buffer.isPartial ? { event: { ...(found.event as object), isPartial: true } } : found;
    if (this.#buffer.addInitial?.() === true) return "more";
    const synced = this.#synced;
    this.#synced = undefined;
    if (synced !== undefined) return { event: synced };
    const first = this.#place.next;
    for (
      let next = first;
      next !== undefined && next.change.position === first?.change.position;
      next = next.place.next
    ) {
      // A buffer needs the collection only when it overflows, and this one was empty.
      this.#buffer.add(next.change, undefined, next.change.position);
      this.#place = next.place;
      // Only the positions of a list's events depend on the rest of their command.
      if (this.type !== "list") break;
    }
    return first && "more";
  }

  /** Resolves once it may have another event, or is closed. */
  async untilChanged(): Promise<void> {
    if (this.#place.next === undefined) await this.#feed.nextChange(this);
  }

  close(): void {
    this.#feed.leave(this);
    this.#buffer.clear();
    this.#place = { bytes: 0, next: undefined };
  }
}

function itemsUpTo(list: Collection | undefined, since: number): number {
  if (!(list instanceof ListCollection)) return 0;
  if (list.changedAt <= since) return list.size;
  if (list.isInOrder) return list.sequence.count(({ position }) => position <= since);
  let count = 0;
  for (const { position } of list.sequence) if (position <= since) count++;
  return count;
}
