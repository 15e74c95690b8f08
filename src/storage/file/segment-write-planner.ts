import { LIMITS } from "../../env/index.ts";
import { SEGMENT_HEAD_BYTES } from "./frames.ts";
import { CHECKPOINT_BYTES_MAX } from "./record-codec.ts";

/** The largest size that a frame adds to its records: its head, and the padding up to the next frame. */
export const FRAME_OVERHEAD_BYTES = 32;
/** The largest size of a segment's head and checkpoint. */
export const OPENING_BYTES = SEGMENT_HEAD_BYTES + CHECKPOINT_BYTES_MAX + FRAME_OVERHEAD_BYTES;

/**
 * A segment takes at most this share of the log, so that compaction frees most of it, and of the free space, so that a
 * snapshot still fits. While there is space, even a short log gets this multiple of the smallest size, because each new
 * segment costs three syncs.
 */
const SEGMENT = { share: 0.25, shortLogFactor: 4, writesMin: 3 } as const;

/**
 * The sizes of segments. The first has `bytesMin`, and each later one at most twice as much as the one before it, up to
 * `bytesMax`.
 */
export interface SegmentSizes {
  readonly bytesMin: number;
  readonly bytesMax: number;
  /** Reserved at the end of each segment for writes without entries, for when the disk is full. */
  readonly reserveBytes: number;
}

export const USUAL_SIZES: SegmentSizes = {
  bytesMin: LIMITS.segmentBytesMin,
  bytesMax: LIMITS.segmentBytesMax,
  reserveBytes: LIMITS.segmentReserveBytes,
};

/** `here`: the write goes to the same segment as the one before it. `next`: it is the first of the next segment. */
export type WriteDecision = "here" | "next" | "wait" | "refuse";

/**
 * Decides which writes fit, and in which segment. Pure.
 *
 * A write is admitted only if it fits in blocks that the file system has already allocated, so an admitted write
 * never runs out of space.
 *
 * The next segment is in one of these states. Absent: writes that need it wait. Ready. In use: writes were admitted to
 * it, and the log moves on to it once all earlier writes are done. Full: the file system had no space for it; writes
 * with entries are rejected, and others use the reserve of the current segment.
 */
export class SegmentWritePlanner {
  readonly #sizes: SegmentSizes;
  #tail: { bytes: number; used: number };
  #next: { bytes: number; used: number } | undefined;
  #isNextInUse = false;
  /** The largest write since the last rotation. */
  #costMax = 0;
  /** True if the last attempt to create a next segment failed. */
  isFull = false;

  constructor(sizes: SegmentSizes, bytes: number, position: number) {
    this.#sizes = sizes;
    this.#tail = { bytes, used: position };
  }

  /** True if the next segment should be created now: there is none, and half of the current one is used. */
  get wantsNext(): boolean {
    return this.#next === undefined && !this.isFull && this.#tail.used * 2 > this.#tail.bytes;
  }
  get isNextInUse(): boolean {
    return this.#isNextInUse;
  }
  /**
   * The size for the next segment, if a write of this size comes first in it.
   *
   * @param keptBytes - the size of the log
   * @param freeBytes - the free disk space
   */
  nextBytes(cost: number, keptBytes = 0, freeBytes = Number.POSITIVE_INFINITY): number {
    const { bytesMin, bytesMax, reserveBytes } = this.#sizes;
    const { share, shortLogFactor, writesMin } = SEGMENT;
    const wanted = Math.max(shortLogFactor * bytesMin, share * keptBytes, writesMin * this.#costMax);
    // A quota may be used up although the disk has space.
    const allowed = this.isFull ? 0 : Math.min(bytesMax, this.#tail.bytes * 2, share * freeBytes);
    const usual = bytesMin * Math.max(1, Math.floor(Math.min(wanted, allowed) / bytesMin));
    const needed = OPENING_BYTES + cost + reserveBytes;
    return Math.max(usual, Math.ceil(needed / reserveBytes) * reserveBytes);
  }

  /**
   * Decides about a write.
   *
   * @param cost - its largest size, frame included
   */
  admit(cost: number, hasEntries: boolean): WriteDecision {
    this.#costMax = Math.max(this.#costMax, cost);
    const here = this.#isNextInUse && this.#next !== undefined ? this.#next : this.#tail;
    if (this.#fits(here, cost)) {
      here.used += cost;
      return "here";
    }
    if (!this.#isNextInUse && this.#next !== undefined && this.#fits(this.#next, cost)) {
      this.#next.used += cost;
      this.#isNextInUse = true;
      return "next";
    }
    if (!this.isFull) return "wait";
    if (hasEntries || here.used + cost > here.bytes) return "refuse";
    here.used += cost;
    return "here";
  }

  /** Decides about an empty write that must be the first of a segment. */
  admitRotation(): WriteDecision {
    if (this.#isNextInUse || this.#next === undefined) return this.isFull ? "refuse" : "wait";
    this.#isNextInUse = true;
    return "next";
  }

  /** Corrects the used bytes after a write: `cost` were reserved, and `bytes` were written. */
  onWritten(cost: number, bytes: number): void {
    this.#tail.used -= cost - bytes;
  }

  onNextReady(bytes: number): void {
    this.#next = { bytes, used: OPENING_BYTES };
    this.isFull = false;
  }
  /** Called before the next segment is created, or created again. */
  forgetNext(): void {
    this.#next = undefined;
  }

  /** Called when the log has moved on to the next segment and written `position` bytes there. */
  onRotated(position: number): void {
    const { bytes, used } = this.#next ?? this.#tail;
    this.#tail = { bytes, used: used - OPENING_BYTES + position };
    this.#next = undefined;
    this.#isNextInUse = false;
    this.#costMax = 0;
  }

  #fits({ bytes, used }: { readonly bytes: number; readonly used: number }, cost: number): boolean {
    return used + cost <= bytes - this.#sizes.reserveBytes;
  }
}
