import { MosaikError, type Scope } from "../../env/index.ts";
import { isNoRoom } from "../../storage/index.ts";
import { ROOM_RETRY_MS } from "./store-writer.ts";

export interface DiskRefusal {
  /** The disk is full. False if it rejects writes for another reason. */
  readonly isDiskFull: boolean;
  readonly cause: MosaikError;
}

/** Tracks whether the disk is rejecting this member's writes, and why. */
export class DiskFullTracker {
  readonly #scope: Scope;
  readonly #onChange: () => void;
  /** Each waiting writer, with the reason. */
  readonly #waiting = new Map<object, MosaikError>();

  constructor(options: { scope: Scope; onChange: () => void }) {
    this.#scope = options.scope;
    this.#onChange = options.onChange;
  }

  /** A write is waiting for disk space, or for the disk to become usable again. */
  get isFull(): boolean {
    return this.#waiting.size > 0;
  }

  /** The disk's latest error, or undefined while all writes succeed. */
  get refusal(): DiskRefusal | undefined {
    const refusal = [...this.#waiting.values()].at(-1);
    if (refusal === undefined) return undefined;
    return { isDiskFull: refusal.cause === undefined || isNoRoom(refusal.cause), cause: refusal };
  }

  /**
   * Records the state of one writer.
   *
   * @param refusal - undefined if the writer is no longer waiting
   */
  record(writer: object, refusal: MosaikError | undefined): void {
    const wasFull = this.isFull;
    if (refusal === undefined) this.#waiting.delete(writer);
    else this.#waiting.set(writer, refusal);
    if (this.isFull === wasFull || this.#scope.isClosed) return;
    this.#onChange();
  }

  /** Removes a writer that has stopped. */
  forget(writer: object): void {
    this.#waiting.delete(writer);
  }

  /**
   * Retries `work` every second while the disk is full.
   *
   * @throws any other error from `work`, or the reason why the scope closed
   */
  async until<T>(work: () => Promise<T>): Promise<T> {
    const writer = {};
    try {
      for (;;) {
        try {
          return await work();
        } catch (cause) {
          if (!MosaikError.is(cause, "storage-full")) throw cause;
          this.record(writer, cause);
        }
        await this.#scope.sleep(ROOM_RETRY_MS);
      }
    } finally {
      this.record(writer, undefined);
    }
  }
}
