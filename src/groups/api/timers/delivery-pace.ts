import type { Backlog, MachineOutbox } from "../../machine/outbox.ts";

/**
 * The share of the outbox that timers may fill with messages for one queue, by the time since its last delivery. The
 * first step is short, because all later timers wait too. The second keeps a little space for the application's own
 * commands through a failover or a slow job. After that, waiting would not help.
 */
const STEPS = [
  { untilMs: 1_250, share: 3 / 4 },
  { untilMs: 10_000, share: 31 / 32 },
] as const;

type Outbox = Pick<MachineOutbox, "bytes" | "backlogs">;

interface QueuePace {
  /** A rebuild or a snapshot replaces it, and its counts start again. */
  backlog: Backlog;
  /** What a timer emits, on average. It falls slowly, because a small round may miss the timers that emit. */
  bytesPerTimer: number;
  /** The value of `deliveredBytes` that makes up for the last round. */
  resumesAtBytes: number;
  /** When `deliveredBytes` last changed, or messages started to wait. */
  progress: { readonly bytes: number; readonly atMs: number } | undefined;
}

/**
 * Keeps a burst of timers from filling the outbox, which would fail the application's own commands. Once a queue has
 * used its share, each round waits until that queue has taken as many bytes as the last round emitted to it.
 */
export class DeliveryPace {
  readonly #bytesMax: number;
  readonly #queues = new Map<string, QueuePace>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** How many timers the next round may have. It is 0 while the round must wait. */
  limit(outbox: Outbox, nowMs: number): number {
    let [bytesPerTimer, roomBytes] = [0, Number.POSITIVE_INFINITY];
    for (const backlog of outbox.backlogs) {
      const pace = this.#paceOf(backlog);
      const idleMs = idleMsOf(pace, nowMs);
      const share = STEPS.find(({ untilMs }) => idleMs < untilMs)?.share;
      if (pace.bytesPerTimer === 0 || share === undefined) continue;
      // It is a share of what the other queues leave, so that their backlogs do not slow this one.
      const ownRoomBytes = share * (this.#bytesMax - outbox.bytes + backlog.bytes) - backlog.bytes;
      if (ownRoomBytes <= 0 && backlog.deliveredBytes < pace.resumesAtBytes) return 0;
      bytesPerTimer += pace.bytesPerTimer;
      roomBytes = Math.min(roomBytes, ownRoomBytes);
    }
    return Math.max(1, Math.floor(roomBytes / bytesPerTimer));
  }

  /** @returns a function to call once the round has ended */
  startRound({ backlogs }: Outbox, count: number): () => void {
    const before = backlogs.map((backlog) => ({ ...backlog, backlog }));
    return () => {
      for (const { backlog, firedBytes, deliveredBytes } of before) {
        const pace = this.#paceOf(backlog);
        const emittedBytes = backlog.firedBytes - firedBytes;
        pace.bytesPerTimer = Math.floor(Math.max(emittedBytes / count, pace.bytesPerTimer / 2));
        pace.resumesAtBytes = deliveredBytes + emittedBytes;
      }
    };
  }

  #paceOf(backlog: Backlog): QueuePace {
    let pace = this.#queues.get(backlog.queue);
    if (pace?.backlog !== backlog) {
      pace = { bytesPerTimer: 0, progress: undefined, ...pace, backlog, resumesAtBytes: 0 };
      this.#queues.set(backlog.queue, pace);
    }
    return pace;
  }
}

/** Records a queue's progress, and returns how long its messages have waited without any. */
function idleMsOf(pace: QueuePace, nowMs: number): number {
  const { bytes, deliveredBytes } = pace.backlog;
  if (bytes === 0) pace.progress = undefined;
  else if (pace.progress?.bytes !== deliveredBytes) pace.progress = { bytes: deliveredBytes, atMs: nowMs };
  return nowMs - (pace.progress?.atMs ?? nowMs);
}
