/**
 * The memory that the engine shares with its host, because a thread that is inside a command sends no messages.
 *
 * Before a command that may block, the engine checkpoints and *offers* the file. It stays unchanged until that command
 * has committed, so the host can *borrow* it and read it for a backup. The engine then withdraws the offer, and turns a
 * loan into an ordinary freeze.
 */
const CELL = { running: 0, offer: 1, bytes: 2 } as const;

/** The reader's id in the freeze that continues the loan before this command. The host's other ids are positive. */
export const borrowerOf = (position: number): number => -position;

export class CommandWatch {
  readonly memory: SharedArrayBuffer;
  /** `offer` has the position of the command, negated during a loan. */
  readonly #cells: BigInt64Array;

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(3 * BigInt64Array.BYTES_PER_ELEMENT)) {
    this.memory = memory;
    this.#cells = new BigInt64Array(memory);
  }

  /** The position of the command that is running, or in which the thread has died. Otherwise 0. */
  get running(): number {
    return this.#load(CELL.running);
  }

  set running(position: number) {
    Atomics.store(this.#cells, CELL.running, BigInt(position));
  }

  /** The position of the command before which the file is on offer or lent. Otherwise 0. */
  get offered(): number {
    return Math.abs(this.#load(CELL.offer));
  }

  /** The size of that file. */
  get bytes(): number {
    return this.#load(CELL.bytes);
  }

  offer(position: number, bytes: number): void {
    Atomics.store(this.#cells, CELL.bytes, BigInt(bytes));
    this.#swap(0, position);
  }

  /** @returns true if the file was lent */
  withdraw(): boolean {
    return Atomics.exchange(this.#cells, CELL.offer, 0n) < 0n;
  }

  borrow(position: number): boolean {
    return this.#swap(position, -position) || this.isLent(position);
  }

  isLent(position: number): boolean {
    return this.#load(CELL.offer) === -position;
  }

  /** @returns false if the loan has become a freeze */
  giveBack(position: number): boolean {
    return this.#swap(-position, position);
  }

  #load(cell: number): number {
    return Number(Atomics.load(this.#cells, cell));
  }

  #swap(from: number, to: number): boolean {
    return Atomics.compareExchange(this.#cells, CELL.offer, BigInt(from), BigInt(to)) === BigInt(from);
  }
}
