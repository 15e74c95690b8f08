import type { ListNode } from "../../env/index.ts";
import type { ByteWriter } from "../../wire/index.ts";
import type { EndCall } from "../driver/group-monitor.ts";
import type { NumberedBatch } from "../log/batch-codec.ts";
import type { Positioned } from "../machine/types.ts";
import type { AppliedBatch } from "../replica/replica.ts";
import type { MemberStats } from "../stats/member-stats.ts";
import { resultOf } from "./pending-call.ts";
import type { Proposed, Submission } from "./proposer.ts";

/**
 * The callers of a pack, each identified by its offset. Each gets one outcome, while the replica is applying commands
 * or the proposer is busy.
 */
export interface PackedCallers {
  /** Appends the command of the call that is being added. */
  writeNext(writer: ByteWriter): void;
  /** The command of a call, for its error. */
  commandAt(at: number): unknown;
  onApplied(at: number, result: Positioned<unknown>): void;
  onFailed(at: number, error: unknown): void;
}

/**
 * Consecutive calls of one tick, with one command each. They share a buffer, a deadline and a place in the proposer's
 * queue, so a call needs no objects while it is in flight.
 *
 * A pack exists only in this process. Each call is still a batch with its own number, so the leader, the log and
 * receipts cannot tell it from any other. Unless its calls are simply applied in order, the proposer splits it into
 * ordinary submissions.
 *
 * That is why the proposer has two paths. A `Submission` can have its own signal, deadline and receipt, at the cost of
 * several objects per call. A pack handles only the common case, and leaves timeouts, rejections and ended sessions to
 * the other path.
 *
 * Here three calls were sent as the batches 7 to 9, and the first is applied, so `number` is 8 and `size` is 2:
 *
 * ```text
 * #bytes     | 1 | command a | 1 | command b | 1 | command c |
 * #offsets   ^0              ^1              ^2              ^3
 *                            ^ #appliedCount
 * ```
 */
export class CallPack {
  readonly callers: PackedCallers;
  /** The batch number of the first call that is not applied yet. 0 until the pack is sent. */
  number = 0;
  /** The pack's place in the queue of unsent batches. */
  place: ListNode<Proposed> | undefined;
  /** Set by `close`. */
  deadlineUs = Number.POSITIVE_INFINITY;
  readonly #timeoutMs: number;
  readonly #beginUs: number;
  readonly #stats: MemberStats;
  #bytes: Uint8Array;
  /**
   * The offset at which each call's bytes start, and then the end of the last. The first byte of each is its count of
   * commands: see `writeBatches`.
   */
  readonly #offsets: number[];
  #appliedCount = 0;
  #endCalls: EndCall[] | undefined;

  /** @param from - where its first call starts */
  constructor(
    callers: PackedCallers,
    from: { readonly bytes: Uint8Array; readonly start: number },
    timing: { readonly beginUs: number; readonly timeoutMs: number; readonly stats: MemberStats },
  ) {
    this.callers = callers;
    this.#bytes = from.bytes;
    this.#offsets = [from.start];
    this.#beginUs = timing.beginUs;
    this.#timeoutMs = timing.timeoutMs;
    this.#stats = timing.stats;
  }

  /** The number of calls that are not applied yet. */
  get size(): number {
    return this.#offsets.length - 1 - this.#appliedCount;
  }

  /** @param bytes - holds all its calls, at the same offsets as before */
  add(bytes: Uint8Array, end: number): void {
    this.#bytes = bytes;
    this.#offsets.push(end);
    if (this.#stats.startCall === undefined) return;
    this.#endCalls ??= [];
    this.#endCalls.push(this.#stats.startCall("write"));
  }

  /**
   * The timeout starts here, because the application may have blocked for any time between the first call and the last.
   */
  close(nowUs: number): void {
    this.deadlineUs = nowUs + this.#timeoutMs * 1_000;
  }

  /**
   * The batch of a call, by its offset among those that are not applied yet.
   *
   * @param first - the number of the first of those
   */
  batchOf(first: number, offset: number): NumberedBatch {
    const at = this.#appliedCount + offset;
    const start = (this.#offsets[at] as number) + 1;
    return { number: first + offset, count: 1, bytes: this.#bytes, start, end: this.#offsets[at + 1] as number };
  }

  /**
   * Called when the first remaining call was applied.
   *
   * @returns its bytes
   */
  onApplied(position: number, result: unknown): number {
    const at = this.#appliedCount++;
    this.number++;
    this.#stats.onApplied(this.#beginUs);
    this.callers.onApplied(at, { position, result });
    this.#endCalls?.[at]?.();
    return (this.#offsets[at + 1] as number) - (this.#offsets[at] as number) - 1;
  }

  /** The calls that are not applied yet, as ordinary submissions. The pack is not used afterwards. */
  split(): Submission[] {
    return Array.from({ length: this.size }, (_, offset) => {
      const at = this.#appliedCount + offset;
      const values = [this.callers.commandAt(at)];
      return {
        batch: this.batchOf(this.number, offset),
        values,
        deadlineUs: this.deadlineUs,
        onApplied: (applied) => this.#reportApplied(at, applied, values),
        onFailed: (error) => this.#failCall(at, error),
      };
    });
  }

  #reportApplied(at: number, batch: AppliedBatch, values: readonly unknown[]): void {
    this.#stats.onApplied(this.#beginUs);
    try {
      this.callers.onApplied(at, { position: batch.position, result: resultOf(batch, values) });
      this.#endCalls?.[at]?.();
    } catch (error) {
      this.#failCall(at, error);
    }
  }

  #failCall(at: number, error: unknown): void {
    this.#stats.onFailed(error);
    this.#endCalls?.[at]?.(error);
    this.callers.onFailed(at, error);
  }
}
