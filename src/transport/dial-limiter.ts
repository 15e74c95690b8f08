import { type Env, LIMITS, type Timer, whenAborted } from "../env/index.ts";
import { DialWindows } from "./adaptive-dial-limit.ts";
import { FairQueue } from "./fair-queue.ts";

/** A dial that no peer answers gives its turn back after this time. It costs no processor time while it waits. */
const SILENT_MS = 250;
/**
 * A dial that a peer answered gives its turn back after this time. Such a slow handshake means that one end is busy or
 * frozen.
 */
const SLOW_MS = 1_000;
/** At most one in this many running dials may be a second dial (`DialRequest.isSecond`). */
const SECOND_LANE_SHARE = 4;

/** A dial that waits for its turn. */
export interface DialRequest {
  /** The peer's id, or its addresses. Peers take turns, so many dials to one peer do not delay the others. */
  readonly peer: string;
  /** True if the peer dials us too. Our dial matters only if the peer cannot reach us. */
  readonly isSecond?: boolean | undefined;
  readonly signal: AbortSignal;
}

/**
 * Limits how many dials run at the same time. The limit grows while dials are quick and shrinks while they are slow.
 *
 * A member of a hundred groups needs hundreds of links when it starts, and each handshake costs both ends some
 * milliseconds of processor time. If all handshakes began at once on a machine with a tenth of a processor, all of them
 * would time out and begin again. Dials that the peer makes too get at most a quarter of the places, since most of them
 * are no longer needed when their turn comes.
 */
export class DialLimiter {
  readonly #env: Env;
  readonly #first: Lane;
  readonly #second: Lane;
  #width: number = LIMITS.dialsAtOnceMin;

  constructor(env: Env) {
    this.#env = env;
    this.#first = new Lane(env);
    this.#second = new Lane(env);
  }

  /**
   * Runs `dial` when its turn comes.
   *
   * @param dial - must call `onAnswer` when a peer has accepted the connection
   * @throws what `dial` throws; the reason of the signal
   */
  async run<T>({ peer, isSecond, signal }: DialRequest, dial: (onAnswer: () => void) => Promise<T>): Promise<T> {
    const lane = isSecond === true ? this.#second : this.#first;
    signal.throwIfAborted();
    const place = await lane.windows.enter(peer, signal);
    try {
      signal.throwIfAborted();
      const turn = this.#hasRoom(lane) ? this.#begin(lane) : await this.#wait(lane, peer, signal);
      place.begin();
      return await inTurn(turn, () =>
        dial(() => {
          place.onAnswer();
          turn.onAnswer();
        }),
      );
    } finally {
      place.end(!signal.aborted);
    }
  }

  #hasRoom(lane: Lane): boolean {
    // One second dial may always run. Otherwise a dial that only we can make would wait for ever behind silent peers.
    if (lane === this.#second && lane.running === 0) return true;
    const isFull = this.#first.running + this.#second.running >= this.#width;
    return !isFull && (lane === this.#first || lane.running < this.#width / SECOND_LANE_SHARE);
  }

  #wait(lane: Lane, peer: string, signal: AbortSignal): Promise<Turn> {
    return new Promise((resolve, reject) => {
      const leave = lane.waiting.add(peer, () => {
        endListening();
        resolve(this.#begin(lane));
      });
      const endListening = whenAborted(signal, (reason) => {
        leave();
        reject(reason);
      });
    });
  }

  #begin(lane: Lane): Turn {
    lane.running++;
    return new Turn(this.#env, (pace) => {
      lane.running--;
      if (pace === "quick") this.#width = Math.min(LIMITS.dialsAtOnceMax, this.#width + 1);
      if (pace === "slow") this.#width = Math.max(LIMITS.dialsAtOnceMin, this.#width - 1);
      for (const next of [this.#first, this.#second]) {
        while (!next.waiting.isEmpty && this.#hasRoom(next)) next.waiting.take()?.();
      }
    });
  }
}

async function inTurn<T>(turn: Turn, dial: () => Promise<T>): Promise<T> {
  try {
    const result = await dial();
    turn.onDone();
    return result;
  } finally {
    turn.end();
  }
}

class Lane {
  readonly windows: DialWindows;
  /** Dials that wait, by peer. */
  readonly waiting = new FairQueue<() => void>();
  running = 0;

  constructor(env: Env) {
    this.windows = new DialWindows(env);
  }
}

/** The place of one running dial. It is free again when the dial ends or takes too long. */
class Turn {
  readonly #env: Env;
  readonly #onEnd: (pace: "quick" | "slow" | "failed") => void;
  #timer: Timer;
  #isOver = false;
  #isAnswered = false;

  constructor(env: Env, onEnd: (pace: "quick" | "slow" | "failed") => void) {
    this.#env = env;
    this.#onEnd = onEnd;
    this.#timer = this.#after(SILENT_MS, "failed");
  }

  onAnswer(): void {
    if (this.#isOver) return;
    this.#isAnswered = true;
    this.#timer.cancel();
    this.#timer = this.#after(SLOW_MS, "slow");
  }

  /** Called when the dial succeeded. If it needed no connection, it says nothing about the speed of handshakes. */
  onDone(): void {
    this.#end(this.#isAnswered ? "quick" : "failed");
  }

  end(): void {
    this.#end("failed");
  }

  #after(delayMs: number, pace: "slow" | "failed"): Timer {
    return this.#env.after(delayMs, () => {
      // The second timer fires after pending input was read. On a busy machine the answer may have arrived already.
      this.#timer = this.#env.after(0, () => this.#end(pace));
    });
  }

  #end(pace: "quick" | "slow" | "failed"): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer.cancel();
    this.#onEnd(pace);
  }
}
