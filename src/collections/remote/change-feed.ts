import { LIMITS, type Subscription } from "../../env/index.ts";
import type { Key } from "../keys.ts";
import type { Access } from "../member/access-types.ts";
import type { ItemChange } from "../state/index.ts";
import { changeBytes } from "../views/entry-change-buffer.ts";

const CHECK_EVERY_BYTES = 1_048_576;

/** A place in a feed. The changes before the slowest reader's place are garbage. */
export interface FeedPlace {
  /** The size of all changes up to here. */
  readonly bytes: number;
  next: { readonly change: ItemChange; readonly place: FeedPlace } | undefined;
}

export interface FeedReader {
  readonly behindBytes: number;
  /** The reader cannot get all changes, because it is too far behind or a snapshot has replaced the state. */
  onLost(): void;
}

/**
 * The changes of one collection, stored once for all remote watchers, so that their number does not multiply the
 * memory.
 */
export class ChangeFeed {
  end: FeedPlace = { bytes: 0, next: undefined };
  readonly #access: Access;
  readonly #name: string;
  readonly #readers = new Set<FeedReader>();
  readonly #waiting = new Map<FeedReader, () => void>();
  #subscription: Subscription<unknown> | undefined;
  #checkedBytes = 0;

  constructor(access: Access, name: string) {
    this.#access = access;
    this.#name = name;
  }

  join(reader: FeedReader): void {
    const add = (change: ItemChange): void => this.#add(change);
    const replace = (): void => this.#dropReadersBeyond(-1);
    this.#subscription ??= this.#access.watch(this.#name, { add, replace, take: () => undefined, clear: () => {} }, {});
    this.#readers.add(reader);
  }

  leave(reader: FeedReader): void {
    this.#waiting.get(reader)?.();
    this.#waiting.delete(reader);
    this.#readers.delete(reader);
    if (this.#readers.size > 0) return;
    void this.#subscription?.close();
    this.#subscription = undefined;
  }

  /** Resolves at the next change, or when the reader leaves. */
  nextChange(reader: FeedReader): Promise<void> {
    return new Promise((resolve) => this.#waiting.set(reader, resolve));
  }

  #add(change: ItemChange): void {
    const { key = "", value = "" } = (change.after ?? change.before) as { key?: Key; value?: string };
    const place = { bytes: this.end.bytes + changeBytes(key, value), next: undefined };
    this.end.next = { change, place };
    this.end = place;
    if (this.#waiting.size > 0) {
      for (const wake of this.#waiting.values()) wake();
      this.#waiting.clear();
    }
    if (place.bytes - this.#checkedBytes < CHECK_EVERY_BYTES) return;
    this.#checkedBytes = place.bytes;
    this.#dropReadersBeyond(LIMITS.watchBytesMax);
  }

  #dropReadersBeyond(bytes: number): void {
    for (const reader of this.#readers) if (reader.behindBytes > bytes) reader.onLost();
  }
}
