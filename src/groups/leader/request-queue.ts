import { LIMITS } from "../../env/index.ts";
import { bytesOf, type NumberedBatch } from "../log/batch-codec.ts";
import type { SessionIndex } from "../log/session-table.ts";

/** A session contributes one entry of this many bytes before the next session's turn. */
const QUANTUM_BYTES = LIMITS.runBytesMax;
/** Once the queue is half full, a session may use at most this fraction of it (1 / 64). */
const SMALL_SHARE = 64;

interface Waiting {
  readonly batches: NumberedBatch[];
  bytes: number;
}

/**
 * Batches that the leader has accepted but not appended yet. Each session's batches have consecutive numbers. The queue
 * is fair: sessions are served round-robin, so that a flood from one member does not delay another's few commands. The
 * upper half of the queue is reserved for sessions that use little of it. Even a full queue accepts one batch from a
 * session that has none queued, so that a member can renew its leases while others flood the leader. Count and bytes
 * are bounded.
 */
export class RequestQueue {
  /** Sessions in round-robin order. */
  readonly #waiting = new Map<SessionIndex, Waiting>();
  #count = 0;
  #bytes = 0;

  get count(): number {
    return this.#count;
  }

  has(session: SessionIndex): boolean {
    return this.#waiting.has(session);
  }

  /** The number of the last waiting batch of a session. */
  lastOf(session: SessionIndex): number | undefined {
    return this.#waiting.get(session)?.batches.at(-1)?.number;
  }

  /**
   * Adds a batch.
   *
   * @returns false if the queue is full
   */
  push(session: SessionIndex, batch: NumberedBatch): boolean {
    let waiting = this.#waiting.get(session);
    const bytes = bytesOf(batch);
    if (!this.#hasRoom(waiting, bytes)) return false;
    if (waiting === undefined) {
      waiting = { batches: [], bytes: 0 };
      this.#waiting.set(session, waiting);
    }
    waiting.batches.push(batch);
    waiting.bytes += bytes;
    this.#count++;
    this.#bytes += bytes;
    return true;
  }

  clear(): void {
    this.#waiting.clear();
    this.#count = 0;
    this.#bytes = 0;
  }

  /** Takes about `bytesMax`, one run of each session in turn. */
  take(bytesMax: number): { readonly session: SessionIndex; readonly batches: readonly NumberedBatch[] }[] {
    const taken: { session: SessionIndex; batches: readonly NumberedBatch[] }[] = [];
    for (let left = bytesMax; left > 0 && this.#count > 0; ) {
      const [session, waiting] = this.#waiting.entries().next().value as [SessionIndex, Waiting];
      this.#waiting.delete(session);
      const { batches, bytes } = this.#takeBatches(waiting);
      if (waiting.batches.length > 0) this.#waiting.set(session, waiting);
      taken.push({ session, batches });
      this.#count -= batches.length;
      this.#bytes -= bytes;
      left -= bytes;
    }
    return taken;
  }

  #takeBatches(waiting: Waiting): { readonly batches: readonly NumberedBatch[]; readonly bytes: number } {
    let bytes = 0;
    let count = 0;
    while (count < waiting.batches.length && bytes < QUANTUM_BYTES && count < LIMITS.runBatchesMax) {
      bytes += bytesOf(waiting.batches[count] as NumberedBatch);
      count++;
    }
    waiting.bytes -= bytes;
    return { batches: waiting.batches.splice(0, count), bytes };
  }

  #hasRoom(waiting: Waiting | undefined, size: number): boolean {
    const { leaderRequestsMax, leaderRequestBytesMax } = LIMITS;
    if (waiting === undefined)
      return (
        this.#bytes < leaderRequestBytesMax || this.#bytes + size <= leaderRequestBytesMax + LIMITS.reservedBytesMax
      );
    if (this.#count >= leaderRequestsMax || this.#bytes >= leaderRequestBytesMax) return false;
    if (this.#count * 2 < leaderRequestsMax && this.#bytes * 2 < leaderRequestBytesMax) return true;
    const { batches, bytes } = waiting;
    return batches.length * SMALL_SHARE < leaderRequestsMax && bytes * SMALL_SHARE < leaderRequestBytesMax;
  }
}
