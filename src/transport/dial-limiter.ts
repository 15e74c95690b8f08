import { type Env, LIMITS, type Timer } from "../env/index.ts";
import { DialSlots } from "./dial-slots.ts";
import { DialError, type Protocol } from "./types.ts";

/** A dial that no peer answers frees both its slots after this time, because it costs no CPU while it waits. */
const SILENT_MS = 250;
/**
 * An answered dial frees its node-wide slot after this time. A handshake this slow means that one end is busy or
 * frozen.
 */
const SLOW_MS = 1_000;
/** At most one in this many running dials may be a second dial (`DialRequest.isSecond`). */
const SECOND_SHARE = 4;
const PEER_LIMIT_FIRST = 4;
/**
 * A handshake below this time raises the limit of its peer. It is less than half of the time limit of a dial. On a host
 * that is stopped nine tenths of the time, a single handshake takes half a second.
 */
const QUICK_MS = 2_000;
/** A handshake above this time halves the limit of its peer. */
const LATE_MS = 3_000;

/** A dial that waits for its turn. */
export interface DialRequest {
  /** The peer's id, or its addresses. Peers take turns, so many dials to one peer do not delay the others. */
  readonly peer: string;
  /** The protocols of one peer take turns too, so that its streams do not delay its groups. */
  readonly protocol: Protocol;
  /** True if the peer dials us too. Our dial matters only if the peer cannot reach us. */
  readonly isSecond?: boolean | undefined;
  readonly signal: AbortSignal;
}

/** The limit for one peer. It is forgotten when no dial holds or waits for a slot. */
class PeerLimit {
  readonly slots = new DialSlots((taken) => taken < this.#limit);
  #limit = PEER_LIMIT_FIRST;
  #halvedUs = 0;

  /** Adapts the limit to a handshake that has ended. */
  adapt(answeredUs: number, nowUs: number, hasFailed: boolean): void {
    const tookMs = (nowUs - answeredUs) / 1_000;
    if (hasFailed || tookMs > LATE_MS) {
      // A handshake that started before the limit was halved must not halve it again.
      if (answeredUs < this.#halvedUs) return;
      this.#limit = Math.max(1, this.#limit / 2);
      this.#halvedUs = nowUs;
    } else if (tookMs < QUICK_MS) this.#limit += 1 / 2;
  }
}

/**
 * Limits how many dials run at the same time. A dial takes a slot of its peer, and then a slot of the node. Both limits
 * grow while handshakes are quick, and shrink while they are slow.
 *
 * A member of a hundred groups needs hundreds of links at startup, and each handshake costs both ends a few
 * milliseconds of CPU. If they all started together on a host with a tenth of a CPU, they would all time out and
 * retry. Dials that the peer also makes get at most a quarter of the slots, because most are no longer needed by the
 * time they would run.
 *
 * An unanswered dial gives up its slot early, because waiting costs no CPU time.
 */
export class DialLimiter {
  readonly #env: Env;
  readonly #peers = new Map<string, PeerLimit>();
  readonly #first = new DialSlots(() => this.#hasFreeSlot);
  // One second dial may always run. Otherwise a dial that only we can make could starve behind unresponsive peers.
  readonly #second = new DialSlots((taken) => taken === 0 || (this.#hasFreeSlot && taken < this.#limit / SECOND_SHARE));
  #limit: number = LIMITS.dialsAtOnceMin;

  constructor(env: Env) {
    this.#env = env;
  }

  get #hasFreeSlot(): boolean {
    return this.#first.taken + this.#second.taken < this.#limit;
  }

  /**
   * Runs `dial` when its turn comes.
   *
   * @param dial - must call `onAnswer` when a peer has accepted the connection
   * @throws what `dial` throws; the reason of the signal
   */
  async run<T>(request: DialRequest, dial: (onAnswer: () => void) => Promise<T>): Promise<T> {
    const { peer, protocol, isSecond = false, signal } = request;
    signal.throwIfAborted();
    const key = `${isSecond} ${peer}`;
    const peerLimit = this.#peers.get(key) ?? new PeerLimit();
    this.#peers.set(key, peerLimit);
    await peerLimit.slots.take(signal, protocol);
    const freePeer = once(() => {
      peerLimit.slots.release();
      if (peerLimit.slots.taken === 0) this.#peers.delete(key);
    });
    try {
      const slots = isSecond ? this.#second : this.#first;
      await slots.take(signal, peer);
      const freeNode = once((change: number) => {
        this.#limit = Math.min(LIMITS.dialsAtOnceMax, Math.max(LIMITS.dialsAtOnceMin, this.#limit + change));
        slots.release([this.#first, this.#second]);
      });
      return await this.#runDial(dial, { signal, peerLimit, freePeer, freeNode });
    } finally {
      freePeer();
    }
  }

  /**
   * Runs a dial that has both slots. Frees them early if it is unanswered or slow, and adapts the limits to its speed.
   */
  async #runDial<T>(dial: (onAnswer: () => void) => Promise<T>, turn: HeldSlots): Promise<T> {
    const { signal, peerLimit, freePeer, freeNode } = turn;
    const env = this.#env;
    let timer: Timer | undefined;
    let answeredUs: number | undefined;
    let [isOver, hasFailed] = [false, false];
    const after = (delayMs: number, callback: () => void): void => {
      timer?.cancel();
      timer = env.after(delayMs, () => {
        // The second timer fires after pending input was read. On a busy host the answer may have arrived already.
        timer = env.after(0, callback);
      });
    };
    after(SILENT_MS, () => {
      freeNode(0);
      freePeer();
    });
    try {
      const result = await dial(() => {
        answeredUs ??= env.clock.monotonicUs();
        // The dial of a shared carrier continues after this one was aborted.
        if (!isOver) after(SLOW_MS, () => freeNode(-1));
      });
      // A dial that needed no connection does not measure handshake speed.
      if (answeredUs !== undefined) freeNode(1);
      return result;
    } catch (cause) {
      // A refusal is no sign of load, but a broken handshake is: a peer resets those beyond its own limit.
      hasFailed = cause instanceof DialError;
      throw cause;
    } finally {
      isOver = true;
      timer?.cancel();
      freeNode(0);
      if (answeredUs !== undefined && !signal.aborted) peerLimit.adapt(answeredUs, env.clock.monotonicUs(), hasFailed);
    }
  }
}

/** The slots of a running dial. Only the first call of each function has an effect. */
interface HeldSlots {
  readonly signal: AbortSignal;
  readonly peerLimit: PeerLimit;
  readonly freePeer: () => void;
  /** @param change - is added to the limit of the node */
  readonly freeNode: (change: number) => void;
}

function once<Args extends unknown[]>(callback: (...args: Args) => void): (...args: Args) => void {
  let wasCalled = false;
  return (...args) => {
    if (wasCalled) return;
    wasCalled = true;
    callback(...args);
  };
}
