import { type Env, LIMITS, type Timer } from "../env/index.ts";
import { FRAME_HEADER_BYTES } from "./frames.ts";

/** After this many silent intervals the peer is considered dead. */
const SILENT_INTERVALS_MAX = Math.ceil(LIMITS.keepAliveTimeoutMs / LIMITS.keepAliveIntervalMs);
/**
 * Silent intervals before a probe (ping). The side that dialled probes first. The other side receives this probe as a
 * sign of life, and sends its own only if none comes. So an idle link costs two frames in two intervals.
 */
const PROBED_AFTER = { initiator: 1, acceptor: 2 } as const;
/** Upper bound for the bytes of pings and pongs in one interval. */
const SIGNS_BYTES_MAX = 4 * FRAME_HEADER_BYTES;

export interface KeepAliveHandlers {
  isPaused(): boolean;
  /** All bytes that were sent since the link began. */
  sentBytes(): number;
  /** The part of `sentBytes` that the operating system has taken. */
  leftBytes(): number;
  /** True if the stream holds bytes back until the peer has read others. */
  hasBacklog(): boolean;
  /** Sends a ping, which the peer answers. */
  sendPing(): void;
  /** Sends a pong that the peer did not ask for. */
  sendPong(): void;
  onTimeout(): void;
}

/**
 * Notices a peer that died without closing the connection. Each link has one timer, and received bytes only increase a
 * counter (`receivedBytes`).
 *
 * On a slow line a ping waits behind megabytes of data, and so does its pong. So two things count as signs of life:
 * bytes that arrived, and bytes that the peer took while others were waiting. A 0.1.0 peer counts only the bytes
 * that it receives. So a side that receives data and sends nothing also sends pongs that nobody asked for.
 *
 * A side that has paused reading cannot tell a silent peer from a talking one, so it does not judge. It cannot see
 * pings either, so it sends pongs that nobody asked for.
 *
 * The timeout is a number of intervals and not a time. So a process that was frozen itself does not blame its peers.
 */
export class KeepAlive {
  /** Bytes received so far. The owner of this object increases it. */
  receivedBytes = 0;
  readonly #env: Env;
  readonly #handlers: KeepAliveHandlers;
  /** Values of the counters at the end of the last interval. */
  #lastReceivedBytes = 0;
  #lastSentBytes = 0;
  #lastLeftBytes = 0;
  #wasHeldUp = false;
  #silentIntervals = 0;
  #probedAfter: number = PROBED_AFTER.acceptor;
  #timer: Timer | undefined;

  constructor(env: Env, handlers: KeepAliveHandlers) {
    this.#env = env;
    this.#handlers = handlers;
  }

  start({ isInitiator }: { readonly isInitiator: boolean }): void {
    this.#probedAfter = isInitiator ? PROBED_AFTER.initiator : PROBED_AFTER.acceptor;
    this.#silentIntervals = 0;
    this.#endInterval();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #endInterval(): void {
    this.#lastReceivedBytes = this.receivedBytes;
    this.#lastSentBytes = this.#handlers.sentBytes();
    this.#lastLeftBytes = this.#handlers.leftBytes();
    this.#wasHeldUp = this.#handlers.hasBacklog();
    this.#timer = this.#env.after(LIMITS.keepAliveIntervalMs, () => this.#tick());
  }

  #tick(): void {
    const isPaused = this.#handlers.isPaused();
    const heardBytes = this.receivedBytes - this.#lastReceivedBytes;
    this.#silentIntervals = isPaused || heardBytes > 0 || this.#hasTaken ? 0 : this.#silentIntervals + 1;
    if (this.#silentIntervals >= SILENT_INTERVALS_MAX) {
      this.#handlers.onTimeout();
      return;
    }
    const isListening = heardBytes > SIGNS_BYTES_MAX && this.#handlers.sentBytes() === this.#lastSentBytes;
    if (isPaused || isListening) this.#handlers.sendPong();
    else if (this.#silentIntervals >= this.#probedAfter) this.#handlers.sendPing();
    this.#endInterval();
  }

  /**
   * True if bytes left during an interval that began with bytes held back. The operating system had no room for those,
   * and only a peer that reads makes room.
   */
  get #hasTaken(): boolean {
    return this.#wasHeldUp && this.#handlers.leftBytes() > this.#lastLeftBytes;
  }
}
