import type { MachineOutbox } from "../../machine/outbox.ts";

/** Shares of `maxOutboxBytes`. Rounds wait for deliveries above `paced`, and are sized to stay below `filled`. */
const SHARE = { paced: 1 / 2, filled: 5 / 8 } as const;
/** Waiting any longer would not help, because nothing seems to deliver. */
const STALLED_AFTER_MS = 10_000;

type Outbox = Pick<MachineOutbox, "bytes" | "deliveredBytes" | "firedBytes">;

/**
 * Keeps a burst of timers from filling the outbox, which would fail the application's own commands. Once the outbox is
 * half full, each round waits until as many bytes have been delivered as the last one emitted.
 */
export class DeliveryPace {
  readonly #bytesMax: number;
  /** A rebuild or a snapshot replaces it, and its counts start again. */
  #outbox: Outbox | undefined;
  /** What a timer emits, on average. It falls slowly, because a small round may miss the timers that emit. */
  #bytesPerTimer = 0;
  /** The value of `deliveredBytes` that lets the next round start. */
  #resumesAtBytes = 0;
  /** When `deliveredBytes` last changed, or the wait started. */
  #progress: { readonly bytes: number; readonly atMs: number } | undefined;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** How many timers the next round may have. It is 0 while the round must wait. */
  limit(outbox: Outbox, nowMs: number): number {
    const { bytes, deliveredBytes } = outbox;
    const isAhead = outbox === this.#outbox && deliveredBytes < this.#resumesAtBytes;
    if (isAhead && bytes > SHARE.paced * this.#bytesMax) {
      if (this.#progress?.bytes !== deliveredBytes) this.#progress = { bytes: deliveredBytes, atMs: nowMs };
      return nowMs - this.#progress.atMs < STALLED_AFTER_MS ? 0 : Number.POSITIVE_INFINITY;
    }
    if (this.#bytesPerTimer === 0) return Number.POSITIVE_INFINITY;
    return Math.max(1, Math.floor((SHARE.filled * this.#bytesMax - bytes) / this.#bytesPerTimer));
  }

  /** @returns a function to call once the round has ended */
  startRound(outbox: Outbox, count: number): () => void {
    const { firedBytes, deliveredBytes } = outbox;
    return () => {
      const emittedBytes = outbox.firedBytes - firedBytes;
      this.#outbox = outbox;
      this.#bytesPerTimer = Math.floor(Math.max(emittedBytes / count, this.#bytesPerTimer / 2));
      this.#resumesAtBytes = deliveredBytes + emittedBytes;
    };
  }
}
