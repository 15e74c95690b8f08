import type { MachineOutbox, QueueBacklog } from "../../machine/outbox.ts";

/**
 * How far timers may fill the outbox, counting all queues that take deliveries, or only their own if it takes none. In
 * that case they get nearly all of it, because later timers wait too. The rest is for the application's own commands: a
 * full outbox would stop those, and the timers as well.
 */
const SHARE = { flowing: 3 / 4, stalled: 31 / 32 } as const;
/** A queue may always have this part of the free space, so that slow ones do not stop it. */
const OWN_SHARE = 1 / 8;
/** A full queue with workers takes a delivery only when a job ends, so a pause proves less. */
const STALLED_AFTER_MS = { withoutWorkers: 1_250, withWorkers: 10_000 } as const;
/** A round takes at most this part of the free space, because its timers may emit more than earlier ones did. */
const ROUND_SHARE = 1 / 4;
/** Beyond their share, timers get the deliveries that commands leave to them, but at least this part. */
const CROWDED_SHARE = 1 / 4;

/** The part of a round's space in the outbox that one timer of this command takes. A round has 1. */
export type CostOf = (command: string) => number;

type Outbox = Pick<MachineOutbox, "bytes" | "backlogs">;

interface QueuePace {
  /** A rebuild or a snapshot replaces it, and its counts start again. */
  backlog: QueueBacklog;
  /** What a timer emits on average, for each command that emits to this queue. */
  readonly bytesPerTimer: Map<string, number>;
  /** What the last round emitted, and the backlog's counts at its start. */
  lastRound: { readonly emittedBytes: number; readonly bytes: number; readonly deliveredBytes: number } | undefined;
  /** When `deliveredBytes` last changed, or messages started to wait. */
  progress: { readonly bytes: number; readonly atMs: number } | undefined;
}

/**
 * Keeps a burst of timers from filling the outbox, which would fail the application's own commands. Once timers have
 * used their share, each round waits until deliveries have made room, or have made up for the last round.
 */
export class DeliveryPace {
  readonly #bytesMax: number;
  readonly #queues = new Map<string, QueuePace>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Undefined while the next round must wait. */
  costs(outbox: Outbox, nowMs: number): CostOf | undefined {
    const paces = outbox.backlogs.map((backlog) => this.#paceOf(backlog));
    const flowing = paces.filter((pace) => !isStalled(pace, nowMs));
    const flowingBytes = flowing.reduce((sum, { backlog }) => sum + backlog.bytes, 0);
    const freeBytes = this.#bytesMax - outbox.bytes;
    const limits: { readonly pace: QueuePace; readonly roomBytes: number }[] = [];
    for (const pace of paces.filter(isFedByTimers)) {
      const { bytes } = pace.backlog;
      const [share, usedBytes] = flowing.includes(pace) ? [SHARE.flowing, flowingBytes] : [SHARE.stalled, bytes];
      // It is a share of what the other queues leave, so that a dead one does not slow this one.
      const roomBytes = Math.max(share * (freeBytes + usedBytes) - usedBytes, OWN_SHARE * freeBytes - bytes);
      if (roomBytes <= 0 && isAhead(pace)) return undefined;
      limits.push({ pace, roomBytes: Math.max(1, Math.min(roomBytes, ROUND_SHARE * freeBytes)) });
    }
    return (command) =>
      limits.reduce((sum, { pace, roomBytes }) => sum + (pace.bytesPerTimer.get(command) ?? 0) / roomBytes, 0);
  }

  /** True if timers emit, and the outbox is over half full, so that deliveries probably decide how fast they fire. */
  isLimiting({ bytes }: Outbox): boolean {
    return bytes > this.#bytesMax / 2 && [...this.#queues.values()].some(isFedByTimers);
  }

  /**
   * @param commands - the name of each timer's command
   * @returns a function to call once the round has ended
   */
  startRound({ backlogs }: Outbox, commands: readonly string[]): () => void {
    const before = backlogs.map((backlog) => ({ ...backlog, backlog }));
    return () => {
      for (const { backlog, bytes, firedBytes, deliveredBytes } of before) {
        const pace = this.#paceOf(backlog);
        const emittedBytes = backlog.firedBytes - firedBytes;
        correctEstimates(pace.bytesPerTimer, commands, emittedBytes);
        pace.lastRound = { emittedBytes, bytes, deliveredBytes };
      }
    };
  }

  #paceOf(backlog: QueueBacklog): QueuePace {
    let pace = this.#queues.get(backlog.queue);
    if (pace?.backlog !== backlog) {
      pace = { bytesPerTimer: new Map(), progress: undefined, ...pace, backlog, lastRound: undefined };
      this.#queues.set(backlog.queue, pace);
    }
    return pace;
  }
}

function isFedByTimers({ bytesPerTimer }: QueuePace): boolean {
  return bytesPerTimer.size > 0;
}

/** True until the queue's deliveries have made up for the last round. */
function isAhead({ backlog, lastRound }: QueuePace): boolean {
  if (lastRound === undefined || backlog.bytes <= lastRound.bytes) return false;
  return (backlog.deliveredBytes - lastRound.deliveredBytes) * CROWDED_SHARE < lastRound.emittedBytes;
}

/** Records a queue's progress, and returns true if its messages have waited too long without any. */
function isStalled(pace: QueuePace, nowMs: number): boolean {
  // If only other members deliver, the queue may have workers.
  const { bytes, deliveredBytes, hasWorkers = deliveredBytes > 0 } = pace.backlog;
  if (bytes === 0) pace.progress = undefined;
  else if (pace.progress?.bytes !== deliveredBytes) pace.progress = { bytes: deliveredBytes, atMs: nowMs };
  const idleMs = nowMs - (pace.progress?.atMs ?? nowMs);
  return idleMs >= (hasWorkers ? STALLED_AFTER_MS.withWorkers : STALLED_AFTER_MS.withoutWorkers);
}

/** Spreads a round's error over its commands. An estimate falls slowly, because a round may miss the timers that emit. */
function correctEstimates(estimates: Map<string, number>, commands: readonly string[], emittedBytes: number): void {
  const expectedBytes = commands.reduce((sum, command) => sum + (estimates.get(command) ?? 0), 0);
  for (const command of new Set(commands)) {
    const before = estimates.get(command) ?? 0;
    const after =
      emittedBytes >= expectedBytes
        ? before + (emittedBytes - expectedBytes) / commands.length
        : before * Math.max(1 / 2, emittedBytes / expectedBytes);
    if (after < 1) estimates.delete(command);
    else estimates.set(command, after);
  }
}
