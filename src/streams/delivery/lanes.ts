import { LIMITS } from "../../env/index.ts";
import type { BatchBufferPool } from "./batch-buffer-pool.ts";
import type { ConsumerQueue } from "./consumer-queue.ts";
import { onlyForm1, type ValueBatch, ValueBatchWriter } from "./value-batch.ts";

/**
 * The sequence of all values that match one criteria. All consumers with these criteria share the lane and its encoded
 * values.
 */
export class Lane {
  /** Identifies the lane to consumers that reconnect. */
  readonly token: string;
  /** The decoded criteria. Meaningless if `isAll` is true. */
  readonly criteria: unknown;
  readonly isAll: boolean;
  readonly batch: ValueBatchWriter;
  readonly #buffers: BatchBufferPool;
  readonly queues = new Set<ConsumerQueue>();
  /** The smallest free room in the queues of its consumers, in values and in bytes, as of the last `measure`. */
  room = Number.POSITIVE_INFINITY;
  roomBytes = Number.POSITIVE_INFINITY;
  /** When the last consumer left. Meaningless while there is one. */
  emptySinceMs = 0;

  constructor(token: string, criteria: { readonly value: unknown } | undefined, buffers: BatchBufferPool) {
    this.token = token;
    this.#buffers = buffers;
    this.batch = new ValueBatchWriter((bytesMin) => buffers.allocate(bytesMin));
    this.criteria = criteria?.value;
    this.isAll = criteria === undefined;
  }

  /** Whether one more value could exceed the queue of a consumer. */
  get isFull(): boolean {
    return this.batch.count >= this.room || this.batch.bytes >= this.roomBytes;
  }

  /** Passes the gathered values to all consumers. */
  flush(): void {
    // A copy, because disconnecting a slow consumer may admit another one. The new one starts after this chunk.
    const outlets = [...this.queues];
    const chunk = this.batch.take(outlets.length);
    if (chunk === undefined) return;
    if (chunk.form2.length === 0) for (const outlet of outlets) outlet.push(chunk);
    else this.#pushByForm(chunk, outlets);
    this.measure();
  }

  /** Consumers that read only form 1 get the other values as a gap, which tells them how many they missed. */
  #pushByForm(chunk: ValueBatch, outlets: readonly ConsumerQueue[]): void {
    const old = outlets.filter(({ isForm1 }) => isForm1).length;
    const readable = old === 0 ? [] : onlyForm1(chunk, old);
    for (const outlet of outlets) {
      if (!outlet.isForm1) outlet.push(chunk);
      else {
        for (const part of readable) outlet.push(part);
        outlet.leaveOut(chunk.form2.length);
        this.#buffers.release(chunk);
      }
    }
  }

  /** Called when the queue of a consumer changed. */
  measure(): void {
    this.room = Number.POSITIVE_INFINITY;
    this.roomBytes = Number.POSITIVE_INFINITY;
    for (const { room, roomBytes } of this.queues) {
      this.room = Math.min(this.room, room);
      this.roomBytes = Math.min(this.roomBytes, roomBytes);
    }
  }
}

/**
 * The lanes of a producer, by criteria. A lane without consumers is kept for a while, so that a consumer that
 * reconnects learns how many values it missed.
 */
export class Lanes {
  readonly #drawToken: () => string;
  readonly #buffers: BatchBufferPool;
  readonly #lanes = new Map<string, Lane>();
  #all: readonly Lane[] = [];

  /** @param drawToken - returns 32 random hex digits */
  constructor(drawToken: () => string, buffers: BatchBufferPool) {
    this.#drawToken = drawToken;
    this.#buffers = buffers;
  }

  /** Oldest first. */
  get all(): readonly Lane[] {
    return this.#all;
  }

  /**
   * Adds a consumer to the lane of its criteria. Undefined if there are too many different criteria.
   * @param key - equal for equal criteria
   */
  enter(key: string, criteria: { readonly value: unknown } | undefined, outlet: ConsumerQueue): Lane | undefined {
    let lane = this.#lanes.get(key);
    if (lane === undefined) {
      if (this.#lanes.size >= LIMITS.streamLanesMax) return undefined;
      lane = new Lane(this.#drawToken(), criteria, this.#buffers);
      this.#lanes.set(key, lane);
      this.#all = [...this.#lanes.values()];
    }
    // A new consumer gets no values that were sent before it joined, not even in the same tick.
    lane.flush();
    lane.queues.add(outlet);
    lane.measure();
    return lane;
  }

  /** Removes a consumer. The caller has flushed the lane, so the consumer got everything sent before. */
  leave(lane: Lane, outlet: ConsumerQueue, nowMs: number): void {
    if (!lane.queues.delete(outlet)) return;
    lane.emptySinceMs = nowMs;
    lane.measure();
    this.sweep(nowMs);
  }

  /** Drops lanes that have been without consumers for too long. */
  sweep(nowMs: number): void {
    const empty = [...this.#lanes].filter(([, lane]) => lane.queues.size === 0);
    empty.sort(([, a], [, b]) => a.emptySinceMs - b.emptySinceMs);
    const excess = empty.length - LIMITS.streamLanesKeptMax;
    const isOver = ([, lane]: [string, Lane], i: number): boolean =>
      i < excess || nowMs - lane.emptySinceMs >= LIMITS.streamLaneKeptMs;
    for (const [key] of empty.filter(isOver)) this.#lanes.delete(key);
    this.#all = [...this.#lanes.values()];
  }
}
