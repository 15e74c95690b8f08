export type WatchFilter = { initial?: boolean; synced?: boolean; since?: number };
export type WatchEvent = { type: string; position: number; isPartial?: true };

/** What the headers of a response say about its events. */
export type WatchStart = Readonly<{ kind: string; history: string; position: number; earlierItems: number }>;

/** Decides what a watch asks for when it reconnects, and whether the application needs a `reset`. */
export class WatchCursor {
  readonly filter: WatchFilter;
  /** Undefined until the first response. */
  history: string | undefined;
  /** The length of a list, as far as the events have shown it. -1 if they have not. */
  #length: number | undefined;

  constructor(filter: WatchFilter) {
    this.filter = filter;
  }

  /**
   * @param missedSince - set if the watch has opened too late for this client's own writes
   * @returns the position of a `reset` if one is due, or `again` if this response starts at the wrong place
   */
  start(
    { kind, history, position, earlierItems }: WatchStart,
    missedSince: number | undefined,
  ): number | "again" | undefined {
    const { filter, history: previous } = this;
    const isLate = missedSince !== undefined && !filter.initial && filter.since === undefined;
    this.history = history;
    if (kind === "value") return undefined;
    if (kind === "entries") {
      filter.initial = true;
      if (isLate) return "again";
      return previous ? position : undefined;
    }
    // Positions of the previous history mean nothing in this one.
    if (isLate || history !== (previous ?? history)) {
      filter.since = isLate ? missedSince : 0;
      this.#length = -1;
      return "again";
    }
    filter.since ??= position;
    // A list does not remember its deletions, so only its length shows that some were missed.
    const isComplete = earlierItems === (this.#length ?? earlierItems);
    this.#length = earlierItems;
    return isComplete ? undefined : filter.since;
  }

  onListEvent({ type, position }: WatchEvent): void {
    this.filter.since = position;
    if (type === "insert") (this.#length as number)++;
    if (type === "delete") (this.#length as number)--;
  }
}
