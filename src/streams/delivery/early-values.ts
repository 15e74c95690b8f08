import { Buffer } from "node:buffer";
import { LIMITS } from "../../env/index.ts";
import type { ValueFunctions } from "./fanout.ts";
import type { Substream } from "./substreams.ts";
import { type ValueBatch, ValueBatchWriter } from "./value-batch.ts";

/** A copy of a value as it was when it was sent. Its `write` appends that copy. */
export interface CopiedValue<In> extends Omit<ValueFunctions<In>, "write"> {
  readonly value: In;
  readonly bytes: number;
  readonly write: ValueFunctions<unknown>["write"];
}

/** The first values of one substream, from sequence 1. They become chunks only when a consumer needs them. */
interface Backlog<In> {
  readonly chunks: ValueBatch[];
  readonly rest: CopiedValue<In>[];
  readonly writer: ValueBatchWriter;
}

/** The first values of a producer, kept for the consumers that are still connecting. Pure. */
export class EarlyValues<In> {
  readonly copy: (value: In, functions: ValueFunctions<In>) => CopiedValue<In>;
  readonly #values: CopiedValue<In>[] = [];
  /** The values that no consumer has got so far. */
  readonly undelivered = new Set<CopiedValue<In>>();
  readonly #backlogs = new WeakMap<Substream, Backlog<In>>();
  #bytes = 0;

  constructor(copy: EarlyValues<In>["copy"]) {
    this.copy = copy;
  }

  get isFull(): boolean {
    // Each new criteria is compared with all values in one tick, so there must be fewer of them.
    const countMax = this.#values[0]?.matches === undefined ? LIMITS.topicQueuedMax : LIMITS.streamSendsMax;
    return this.#values.length >= countMax || this.#bytes >= LIMITS.topicQueuedBytesMax;
  }

  add(value: CopiedValue<In>, substreams: readonly Substream[], isDelivered: boolean): void {
    this.#values.push(value);
    this.#bytes += value.bytes;
    if (!isDelivered) this.undelivered.add(value);
    for (const substream of substreams) this.#backlogOf(substream).rest.push(value);
  }

  /** Finds the values of a new substream, and returns their number. */
  match(substream: Substream): number {
    const { rest } = this.#backlogOf(substream);
    for (const copy of this.#values)
      if (substream.isAll || copy.matches?.(copy.value, substream.criteria)) rest.push(copy);
    return rest.length;
  }

  /**
   * Returns the values of a substream for one more consumer. All consumers share these chunks, so their buffers are
   * never reused.
   */
  deliver(substream: Substream): readonly ValueBatch[] {
    const { chunks, rest, writer } = this.#backlogOf(substream);
    for (const [index, copy] of rest.entries()) {
      this.undelivered.delete(copy);
      writer.add(copy.write, undefined);
      if (writer.isFull || index === rest.length - 1) chunks.push(writer.take(Number.POSITIVE_INFINITY) as ValueBatch);
    }
    rest.length = 0;
    return chunks;
  }

  #backlogOf(substream: Substream): Backlog<In> {
    let backlog = this.#backlogs.get(substream);
    if (backlog === undefined) {
      backlog = { chunks: [], rest: [], writer: new ValueBatchWriter((bytes) => Buffer.allocUnsafeSlow(bytes)) };
      this.#backlogs.set(substream, backlog);
    }
    return backlog;
  }
}
