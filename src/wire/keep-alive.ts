import { alignedDelayMs, type Env, LIMITS, type Timer } from "../env/index.ts";
import { FRAME_HEADER_BYTES } from "./frames.ts";

/** After this many idle intervals, the peer is considered dead. */
const SILENT_INTERVALS_MAX = Math.ceil(LIMITS.keepAliveTimeoutMs / LIMITS.keepAliveIntervalMs);
/**
 * Idle intervals before a ping. The initiator pings first. The acceptor treats that as a sign of life and pings only if
 * none arrives, so an idle link costs two frames every two intervals.
 */
const PROBED_AFTER = { initiator: 1, acceptor: 2 } as const;
/** Upper bound for the bytes of pings and pongs in one interval. */
const SIGNS_BYTES_MAX = 4 * FRAME_HEADER_BYTES;

export interface KeepAliveHandlers {
  isPaused(): boolean;
  /** All bytes sent since the link opened. */
  sentBytes(): number;
  /** The part of `sentBytes` that the operating system has accepted. */
  leftBytes(): number;
  /** True if the stream holds bytes back until the peer has read others. */
  hasBacklog(): boolean;
  /** Sends a ping, which the peer answers. */
  sendPing(): void;
  /** Sends an unsolicited pong. */
  sendPong(): void;
  /** Called in each interval from the timeout on, until the peer responds or `stop` is called. */
  onTimeout(silentMs: number): void;
}

/**
 * Detects a peer that died without closing the connection. Each link has one timer, and received bytes only increment a
 * counter (`receivedBytes`).
 *
 * On a slow connection, pings and pongs queue behind megabytes of data, so two things count as signs of life: received
 * bytes, and bytes that the peer read while more were queued. Buffers can hide the latter for long, so a side that
 * receives data but sends nothing also sends unsolicited pongs.
 *
 * A side that has paused reading cannot see whether the peer is sending, so it never times out. It cannot see pings
 * either, so it also sends unsolicited pongs.
 *
 * The timeout counts intervals rather than time, so a process that was frozen does not declare its peers dead.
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
    this.#startNextInterval();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #startNextInterval(): void {
    this.#lastReceivedBytes = this.receivedBytes;
    this.#lastSentBytes = this.#handlers.sentBytes();
    this.#lastLeftBytes = this.#handlers.leftBytes();
    this.#wasHeldUp = this.#handlers.hasBacklog();
    this.#timer = this.#env.after(alignedDelayMs(this.#env.clock, LIMITS.keepAliveIntervalMs), () =>
      this.#checkLiveness(),
    );
  }

  #checkLiveness(): void {
    const isPaused = this.#handlers.isPaused();
    const heardBytes = this.receivedBytes - this.#lastReceivedBytes;
    this.#silentIntervals = isPaused || heardBytes > 0 || this.#hasPeerReadBacklog ? 0 : this.#silentIntervals + 1;
    if (this.#silentIntervals >= SILENT_INTERVALS_MAX) {
      this.#handlers.onTimeout(this.#silentIntervals * LIMITS.keepAliveIntervalMs);
      if (this.#timer === undefined) return;
    }
    const isListening = heardBytes > SIGNS_BYTES_MAX && this.#handlers.sentBytes() === this.#lastSentBytes;
    if (isPaused || isListening) this.#handlers.sendPong();
    else if (this.#silentIntervals >= this.#probedAfter) this.#handlers.sendPing();
    this.#startNextInterval();
  }

  /**
   * True if bytes were sent during an interval that started with a backlog. The socket buffer was full, and only a peer
   * that reads can drain it.
   */
  get #hasPeerReadBacklog(): boolean {
    return this.#wasHeldUp && this.#handlers.leftBytes() > this.#lastLeftBytes;
  }
}
