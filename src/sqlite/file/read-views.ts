/**
 * A *read view* is the file together with the first frames of its journal. Commits only append frames, so another
 * thread can read that state until the next checkpoint. The host, the engine and the readers share the state of views
 * through memory, because a running statement gets no messages.
 */

/** The threads for slow reads. Each has a slot, with at most one view. */
export const READERS_MAX = 2;
const CELL = { epoch: 0, views: 1, contended: 1 + READERS_MAX, end: 1 + 2 * READERS_MAX } as const;
const SLOTS: readonly number[] = Array.from({ length: READERS_MAX }, (_, slot) => slot);

export interface ViewKey {
  readonly slot: number;
  /** Positive, and never used again. */
  readonly id: number;
}

/** The states that a read may see. */
export interface ViewRequest extends ViewKey {
  readonly history: string;
  readonly positionMin: number;
  /** How far the log has confirmed the file. Infinite for a weak read. */
  readonly positionMax: number;
  /** The read has lost a view before. */
  readonly isRetry: boolean;
}

export interface ReadView extends ViewKey {
  readonly position: number;
  readonly pages: number;
  /** The number of committed frames in the journal. */
  readonly frames: number;
  readonly epoch: number;
}

export class ReadViews {
  readonly memory: SharedArrayBuffer;
  /** A slot has the id of its view, negated until the engine grants it, or else 0. */
  readonly #cells: BigInt64Array;

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(CELL.end * BigInt64Array.BYTES_PER_ELEMENT)) {
    this.memory = memory;
    this.#cells = new BigInt64Array(memory);
  }

  /** Counts the calls of `revokeAll`. Within one epoch, the file's pages stay the same, and the journal only grows. */
  get epoch(): number {
    return this.#load(CELL.epoch);
  }

  get open(): ViewKey[] {
    return SLOTS.map((slot) => ({ slot, id: this.#load(CELL.views + slot) })).filter(({ id }) => id > 0);
  }

  isOpen({ slot, id }: ViewKey): boolean {
    return this.#load(CELL.views + slot) === id;
  }

  request({ slot, id }: ViewKey): void {
    Atomics.store(this.#cells, CELL.views + slot, BigInt(-id));
  }

  /**
   * Opens a requested view.
   *
   * @returns false if the host has released it meanwhile
   */
  grant({ slot, id }: ViewKey): boolean {
    return this.#swap(slot, -id, id);
  }

  /** Ends a view or the request for it, which stops its read. */
  release(slot: number): void {
    Atomics.store(this.#cells, CELL.views + slot, 0n);
  }

  /** Ends all open views. It must precede whatever overwrites or replaces their pages. */
  revokeAll(): void {
    Atomics.add(this.#cells, CELL.epoch, 1n);
    for (const { slot, id } of this.open) this.#swap(slot, id, 0);
  }

  /** Whether another read waits for this slot's thread. */
  isContended(slot: number): boolean {
    return this.#load(CELL.contended + slot) !== 0;
  }

  setContended(slot: number, isContended: boolean): void {
    Atomics.store(this.#cells, CELL.contended + slot, BigInt(isContended));
  }

  #load(cell: number): number {
    return Number(Atomics.load(this.#cells, cell));
  }

  #swap(slot: number, from: number, to: number): boolean {
    return Atomics.compareExchange(this.#cells, CELL.views + slot, BigInt(from), BigInt(to)) === BigInt(from);
  }
}
