/**
 * The plan of `network.close()`: its steps, their order and their time limits. `src/network/close-node.ts` has what
 * each step calls, and docs/operating/shutdown.md describes them for users.
 */
import type { Env, Timer } from "./env.ts";
import { endsBefore } from "./waits/timeout.ts";

/**
 * `limitMs` is the time of a step. The other values are the waits inside it. They also apply when a single handle
 * closes, but they never extend a step of a closing node. A link that closes waits for its peer for
 * `LIMITS.closeTimeoutMs`, in any step.
 */
export const SHUTDOWN = {
  /**
   * The node takes no more work. Running jobs and calls finish, and then the calls of databases, because the handlers
   * may need those.
   */
  drain: {
    limitMs: 5_000,
    /** Meanwhile, a worker process that is the last voter of an in-memory group waits for its successor. */
    successorMs: 5_000,
  },
  /** The remaining jobs and calls are aborted. Their handlers return, and the groups record that. */
  handBack: {
    limitMs: 2_000,
    /** A worker waits for its group, which may have lost its quorum. */
    reportMs: 1_000,
  },
  /**
   * Replies, streams and topics are flushed. Meanwhile each group gives up its locks, then its vote, then its store.
   */
  release: {
    limitMs: 9_500,
    /** A server waits for a client that has stopped reading its replies. */
    repliesMs: 5_000,
    /** A producer or a topic waits for its peers to take the queued values. */
    flushMs: 5_000,
    /** A collection group sends the writes that still wait. */
    writesMs: 1_000,
    /** A collection group then releases its locks and leased keys. */
    leasesMs: 1_000,
    /** A member on disk stores the group's progress and time. */
    recordMs: 500,
    /**
     * A member on disk stays for votes to move. This and the next three count from the start of `close`, as do those of
     * the other closing nodes.
     */
    votesMs: 5_000,
    /**
     * On slow hosts or links, it stays longer while the voters keep changing at least this often, because it might take
     * the quorum with it.
     */
    votesStillMoving: { everyMs: 2_500, atMostMs: 9_000 },
    /** A voter that the quorum needs stays while other nodes drain and hand back their work. */
    get othersWorkMs(): number {
      return SHUTDOWN.drain.limitMs + SHUTDOWN.handBack.limitMs;
    },
    /**
     * Such a voter also stays for nodes with work that may be about to close. Closes that start within this time count
     * as together.
     */
    togetherMs: 1_000,
    /** A leader then transfers leadership. */
    handOverMs: 1_000,
    /** An in-memory member instead waits to be removed, and longer if the group would not survive without it. */
    leave: { usualMs: 1_500, neededMs: 3_500 },
    /** A member waits for its disk to finish the work in flight, and then to close the store. */
    diskMs: 6_000,
    /** Within the first of these waits, a database finishes its writes and moves its journal into its file. */
    fileMs: 3_000,
  },
  /**
   * The node announces its departure, and closes its connections. Those that are still open at the end are destroyed.
   */
  disconnect: {
    limitMs: 300,
    /** Discovery waits for its peers and for the searches in the DHT and on the local network. */
    departureMs: 800,
  },
  /** The data directory is unlocked, once all stores are closed. */
  unlock: {
    limitMs: 200,
    diskMs: 6_000,
  },
} as const;

export type ShutdownStep = keyof typeof SHUTDOWN;

/**
 * The order. A step also gets the time that the earlier steps of its phase have left, so a node without work closes in
 * the time of `leave`.
 */
export const SHUTDOWN_PHASES = {
  work: ["drain", "handBack"],
  leave: ["release", "disconnect", "unlock"],
} as const;

/**
 * Starts each step, with a signal that aborts when its time is up.
 *
 * @returns undefined if there is nothing to wait for
 */
export type ShutdownActions = Record<ShutdownStep, (timeUp: AbortSignal) => Promise<unknown> | undefined>;

/**
 * The clock of one node's shutdown. It exists before `close` is called, so that it also ends the waits of handles that
 * were closing already.
 */
export class ShutdownDeadline {
  readonly #timers: Pick<Env, "after">;
  readonly #controllers: Partial<Record<ShutdownStep, AbortController>> = {};
  #timer: Timer | undefined;

  constructor(timers: Pick<Env, "after">) {
    this.#timers = timers;
  }

  /** Aborts when the time of `step` is up. */
  of(step: ShutdownStep): AbortSignal {
    return this.#controllerOf(step).signal;
  }

  /** Runs the steps in order. When the time of a step is up, the next one starts, even if the work has not ended. */
  async run(actions: ShutdownActions): Promise<void> {
    for (const steps of Object.values(SHUTDOWN_PHASES)) {
      this.#startTimer(steps);
      try {
        for (const step of steps) {
          const work = actions[step](this.of(step));
          if (work !== undefined) await endsBefore(this.of(step), work);
        }
      } finally {
        this.#timer?.cancel();
      }
    }
  }

  /** Each timer starts the next, so that a process that was blocked does not skip all remaining steps. */
  #startTimer([step, ...later]: readonly ShutdownStep[]): void {
    if (step === undefined) return;
    this.#timer = this.#timers.after(SHUTDOWN[step].limitMs, () => {
      this.#startTimer(later);
      this.#controllerOf(step).abort();
    });
  }

  #controllerOf(step: ShutdownStep): AbortController {
    this.#controllers[step] ??= new AbortController();
    return this.#controllers[step];
  }
}
