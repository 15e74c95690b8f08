import type { PeerId, UniqueId } from "../../identity/index.ts";

/** A sorted set of ids. A range is found by binary search, so that digests of large catalogs are cheap. */
export class SortedIds {
  #ids: PeerId[] = [];

  all(): readonly PeerId[] {
    return this.#ids;
  }

  add(id: PeerId): void {
    const position = this.#countUpTo(id);
    if (this.#ids[position - 1] !== id) this.#ids.splice(position, 0, id);
  }

  delete(id: PeerId): void {
    const position = this.#countUpTo(id) - 1;
    if (this.#ids[position] === id) this.#ids.splice(position, 1);
  }

  /** The ids with `after` < id <= `upTo`. */
  between(after: UniqueId, upTo: UniqueId): readonly PeerId[] {
    return this.#ids.slice(this.#countUpTo(after), this.#countUpTo(upTo));
  }

  /** The number of ids that are <= `id`. */
  #countUpTo(id: UniqueId): number {
    let low = 0;
    let high = this.#ids.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#ids[middle] as PeerId) <= id) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
