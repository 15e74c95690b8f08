import type { Clock } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { isReportQueue } from "../outbox/report-name.ts";
import { type CollectionsState, LockCollection } from "../state/index.ts";
import { type QueueCollection, startsAllowed, type WorkerRecord } from "../state/queue/index.ts";
import { oldestAttemptOf } from "./queue-stats.ts";

/** How long a queue must be stalled, run no job, or have a worker that waits for a lock. */
const STALL_MS = 180_000;
/** A longer gap between two checks counts as this, because the member was offline or frozen, and could not watch. */
const STEP_MS_MAX = 2_000;

/** A call that has waited for a lock for `STALL_MS` or more, and not as a standby. */
export interface LockWait {
  readonly collection: string;
  readonly waiter: PeerId;
  /** The first of the lock's holders. */
  readonly holder: PeerId;
  /** The position of the command that asked for the lock. */
  readonly position: number;
  readonly waitedMs: number;
}

interface Stall {
  /** The queue's `movedAt`, which stays the same while it is stalled. */
  readonly movedAt: number;
  lengthMs: number;
  /** For how long no job has been running. */
  idleMs: number;
}

export interface QueueStallsOptions {
  readonly clock: Clock;
  readonly group: string;
  readonly selfId: PeerId;
  /** The group's time, as this member estimates it. */
  readonly timeMs: () => number;
  readonly describe: (peer: PeerId) => string;
  /** The long waits in this node's other groups. */
  readonly waitsElsewhere: () => readonly LockWait[];
}

/**
 * Finds the stalled queues of one group: jobs could start and workers exist, but no attempt ends or saves
 * progress. A job may take hours, so that is a problem only if no job runs, or if a worker's node waits for a lock.
 *
 * A standby process may wait for a lock for weeks, and that holds up no handler. So a wait counts only if it started
 * after the worker took the job, and its process holds that lock or waits for it twice, as a standby never does.
 *
 * For example, a request handler leaks a lock, and both handlers of a worker then wait for it. After three minutes, the
 * problem names the worker's node and the lock's holder.
 */
export class QueueStalls {
  readonly #options: QueueStallsOptions;
  #stalls = new Map<string, Stall>();
  #checkedMs = 0;

  constructor(options: QueueStallsOptions) {
    this.#options = options;
  }

  /** For how long the queue has been stalled. Undefined until that is `STALL_MS`. */
  lengthMsOf(queue: string): number | undefined {
    const { lengthMs = 0 } = this.#stalls.get(queue) ?? {};
    return lengthMs < STALL_MS ? undefined : Math.floor(lengthMs);
  }

  /**
   * Called once per second while the member is online.
   *
   * @returns the messages of `queue-stalled`, by queue
   */
  check(state: CollectionsState): Map<string, string> {
    const timeMs = this.#options.timeMs();
    this.#measure(state, timeMs);
    const messages = new Map<string, string>();
    let waits: readonly LockWait[] | undefined;
    for (const [name, { lengthMs, idleMs }] of this.#stalls) {
      if (lengthMs < STALL_MS) continue;
      const queue = state.queues.get(name) as QueueCollection;
      const workers = liveWorkersOf(queue, timeMs);
      waits ??= longLockWaits(state, timeMs);
      const cause =
        this.#lockText(queue, workers, waits) ??
        this.#foreignLockText(queue) ??
        (idleMs < STALL_MS ? undefined : this.#idleText(workers[0] as WorkerRecord));
      const text = `queue \`${name}\` of group \`${this.#options.group}\` has been stalled for ${STALL_MS / 60_000} minutes or more`;
      if (cause !== undefined) messages.set(name, `${text}, and ${cause}`);
    }
    return messages;
  }

  #measure({ queues }: CollectionsState, timeMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    const stepMs = Math.min(nowMs - this.#checkedMs, STEP_MS_MAX);
    this.#checkedMs = nowMs;
    const stalls = new Map<string, Stall>();
    for (const [name, queue] of queues) {
      // `on-end-failed` covers the reports.
      if (!couldStartJob(queue, timeMs) || isReportQueue(name)) continue;
      const { movedAt, indexes } = queue;
      const known = this.#stalls.get(name);
      if (known?.movedAt !== movedAt) stalls.set(name, { movedAt, lengthMs: 0, idleMs: 0 });
      else {
        const idleMs = indexes.running.size > 0 ? 0 : known.idleMs + stepMs;
        stalls.set(name, { movedAt, lengthMs: known.lengthMs + stepMs, idleMs });
      }
    }
    this.#stalls = stalls;
  }

  #lockText(queue: QueueCollection, workers: readonly WorkerRecord[], waits: readonly LockWait[]): string | undefined {
    const { describe } = this.#options;
    for (const { enlistment } of waits.length === 0 ? [] : workers) {
      const [slot] = queue.slotsOf(enlistment.id);
      const wait = slot && waits.find(({ waiter, position }) => waiter === enlistment.peer && position > slot.token);
      if (wait === undefined) continue;
      const text = `its worker's node ${describe(wait.waiter)} waits for a lock in \`${wait.collection}\` that ${describe(wait.holder)} holds`;
      return `${text}: ${LOCK_FIX}`;
    }
    return undefined;
  }

  /** Only the worker's own node looks at its other groups. It does not name them, because they may be hidden. */
  #foreignLockText(queue: QueueCollection): string | undefined {
    const { clock, selfId, describe, waitsElsewhere } = this.#options;
    const ageMs = oldestAttemptOf(queue, clock.wallMs(), selfId)?.ageMs;
    if (ageMs === undefined) return undefined;
    if (!waitsElsewhere().some(({ waiter, waitedMs }) => waiter === selfId && waitedMs <= ageMs)) return undefined;
    return `its worker's node ${describe(selfId)} waits for a lock in a different group: ${LOCK_FIX}`;
  }

  #idleText({ enlistment }: WorkerRecord): string {
    const text = `no job is running, although ${this.#options.describe(enlistment.peer)} has a worker`;
    return `${text}: check that worker's log, and restart it`;
  }
}

const LOCK_FIX = "find the lock with `mosaik status`, and end the work that holds it, or restart its holder";

/** @param timeMs - the group's time */
export function longLockWaits(state: CollectionsState, timeMs: number): readonly LockWait[] {
  const waits: LockWait[] = [];
  for (const locks of state.lockWaiters === 0 ? [] : state.all) {
    if (!(locks instanceof LockCollection)) continue;
    for (const { holders, waiters } of locks.all) {
      if (waiters.size === 0) continue;
      const calls = new Map<number, number>();
      for (const { client } of [...holders.values(), ...waiters.values()])
        calls.set(client, (calls.get(client) ?? 0) + 1);
      for (const { client, peer, askedAt, askedMs = timeMs } of waiters.values()) {
        const [holder] = holders.values();
        const waitedMs = timeMs - askedMs;
        if (askedAt === undefined || holder === undefined || waitedMs < STALL_MS || calls.get(client) === 1) continue;
        waits.push({ collection: locks.name, waiter: peer, holder: holder.peer, position: askedAt, waitedMs });
      }
    }
  }
  return waits;
}

/** Whether a job waits only for a worker's slot, and not for a pause, its `key` or a limit. */
function couldStartJob(queue: QueueCollection, timeMs: number): boolean {
  if (queue.readyCount === 0) return false;
  return liveWorkersOf(queue, timeMs).some(({ enlistment }) => startsAllowed(queue, enlistment, timeMs) > 0);
}

/** A worker outlasts its lease only while the group commits nothing, which other problems report. */
function liveWorkersOf({ indexes }: QueueCollection, timeMs: number): readonly WorkerRecord[] {
  return indexes.workers.leading(() => true).filter(({ heardMs, enlistment }) => timeMs - heardMs < enlistment.leaseMs);
}
