import type { Clock } from "../env/index.ts";
import { DecodeError } from "./byte-reader.ts";

/** A TCP connection that has carried little needs three round trips for this much. */
const FIRST_BYTES_MAX = 64 * 1024;
const FIRST_BYTES_MIN = 16 * 1024;
/** Links to one peer can all start a burst at the same time, so their first windows share this much. */
const FIRST_BYTES_SHARED = 256 * 1024;
/** A traffic shaper lets the first bytes pass at any speed, so a fast receipt proves only so much. */
const GROWTH_MAX = 4;
const MARKS_PER_WINDOW = 8;
const MARK_BYTES_MIN = 16 * 1024;
/** After this time without a receipt, TCP starts slowly again. */
const QUIET_MS = 1_000;
/** If this many round trips fit into the timeout, TCP's slow start ends within a quarter of it. */
const NEAR_ROUND_TRIPS = 32;

interface Mark {
  readonly sentMs: number;
  /** The value of `#sent` at the mark. */
  readonly upTo: number;
  /** The bytes in flight before the mark. */
  readonly bytes: number;
}

/**
 * Decides how many bytes a paced link may have in flight, so that a frame behind them is answered in time.
 *
 * The sender puts marks between its bytes, and the peer answers each with a receipt. The delay of a receipt is what a
 * heartbeat would have had, whatever caused it: socket buffers, a router, the opposite direction or other connections.
 * The window is the bytes that were in flight before the mark, scaled from that delay to the target.
 *
 * A queue in the opposite direction counts only toward the limit of half the timeout. Otherwise a follower that sends a
 * burst would use up the target, and the leader could send its entries back only afterwards.
 */
export class PaceWindow {
  /** How many links to the same peer may be paced. */
  linkCount = 1;
  readonly #timeoutMs: number;
  readonly #clock: Clock;
  readonly #marks: Mark[] = [];
  #width = FIRST_BYTES_MAX;
  #sent = 0;
  #marked = 0;
  #received = 0;
  #receiptMs = Number.NEGATIVE_INFINITY;
  /** The shortest delay of a receipt since the link was last quiet. */
  #roundTripMs = Number.POSITIVE_INFINITY;
  /** The shortest way to the peer in that time, plus the difference between the two clocks. */
  #oneWayMs = Number.POSITIVE_INFINITY;
  /** Some receipt was that fast. Most are slower even on loopback, because both hosts are busy with the burst. */
  #isNear = false;

  /** @param timeoutMs - the time within which a frame must be answered */
  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  /** The bytes that may be sent now. Negative if the window is overdrawn. */
  get room(): number {
    return this.#width - (this.#sent - this.#received);
  }

  /** Forgets what was measured before a quiet time. Call it before `room`, unless bytes are waiting. */
  refresh(): void {
    if (this.#marks.length > 0) return;
    const width = this.#isNear ? this.#width : this.#firstBytes;
    const isMeasured = this.#roundTripMs !== Number.POSITIVE_INFINITY;
    if (isMeasured ? this.#clock.monotonicMs() - this.#receiptMs < QUIET_MS : width === this.#width) return;
    this.#width = width;
    this.#roundTripMs = this.#oneWayMs = Number.POSITIVE_INFINITY;
    this.#received = this.#marked = this.#sent;
  }

  onSent(bytes: number): void {
    this.#sent += bytes;
  }

  /** @returns true if the caller must send a mark now */
  takeMark(): boolean {
    // A full window must contain a mark, because only a receipt makes room.
    const gapBytes = Math.max(Math.min(MARK_BYTES_MIN, this.#width / 2), this.#width / MARKS_PER_WINDOW);
    if (this.#sent - this.#marked < gapBytes) return false;
    this.#marked = this.#sent;
    this.#marks.push({ sentMs: this.#clock.monotonicMs(), upTo: this.#sent, bytes: this.#sent - this.#received });
    return true;
  }

  /**
   * Called when the peer answers the oldest mark.
   *
   * @param peerMs - its clock when it did
   * @throws DecodeError if there is no mark
   */
  onReceipt(peerMs: number): void {
    const mark = this.#marks.shift();
    if (mark === undefined) throw new DecodeError("received a receipt without a mark");
    this.#received = mark.upTo;
    this.#receiptMs = this.#clock.monotonicMs();
    const delayMs = this.#receiptMs - mark.sentMs;
    this.#roundTripMs = Math.min(this.#roundTripMs, delayMs);
    this.#isNear ||= delayMs * NEAR_ROUND_TRIPS <= this.#timeoutMs;
    this.#oneWayMs = Math.min(this.#oneWayMs, peerMs - mark.sentMs);
    const ownDelayMs = Math.min(delayMs, this.#roundTripMs + (peerMs - mark.sentMs - this.#oneWayMs));
    const limitMs = Math.max(this.#targetMs, this.#timeoutMs / 2);
    const factor = Math.min(GROWTH_MAX, this.#targetMs / ownDelayMs, limitMs / delayMs);
    // An early receipt for a few bytes does not show that the window is too wide.
    const width = (factor >= 1 ? Math.max : Math.min)(this.#width, mark.bytes * factor);
    this.#width = Math.max(this.#firstBytes / 2, width);
  }

  get #firstBytes(): number {
    return Math.min(FIRST_BYTES_MAX, Math.max(FIRST_BYTES_MIN, FIRST_BYTES_SHARED / this.linkCount));
  }

  /**
   * Two round trips let the window double in each, as TCP's does. The rest of the timeout is for the interval between
   * heartbeats, lost packets and busy hosts. A target below the round trip would leave a distant peer only the smallest
   * window.
   */
  get #targetMs(): number {
    const roundTripMs = this.#roundTripMs;
    return Math.max(this.#timeoutMs / 4, Math.min(2 * roundTripMs, this.#timeoutMs / 2), 1.25 * roundTripMs);
  }
}
