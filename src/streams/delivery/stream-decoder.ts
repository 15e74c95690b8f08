import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { ByteReader, DecodeError, isAloneInBuffer, type Validated } from "../../wire/index.ts";
import { type Accept, decodeAccept } from "../messages.ts";
import type { Message } from "../types.ts";

export interface StreamDecoderOptions {
  readonly from: PeerId;
  /** Decodes a value of `bytes` bytes. Any error counts as invalid data from the peer. */
  readonly read: (reader: ByteReader, bytes: number) => unknown;
  /** Checks a value with the consumer's schema. */
  readonly validate: (value: unknown) => Validated<unknown>;
  readonly onInvalid: "skip" | "disconnect";
  /** The consumer's progress with this producer on earlier links. */
  readonly before: SubstreamProgress | undefined;
}

/** How far a consumer has read a substream of a producer. */
export interface SubstreamProgress {
  readonly substream: string;
  /** The last sequence that was received, or is known to be lost. */
  readonly last: number;
  /**
   * The number of lost values that have not been reported to the application, because no value has arrived after them.
   */
  readonly unreported: number;
}

/** A value taken from a frame. */
export interface Arrival {
  readonly message: Message<unknown>;
  /** The encoded size. */
  readonly bytes: number;
}

/** The schema rejected a value, and the consumer asked to disconnect in that case (`onInvalid`). */
export class InvalidValue extends Error {
  override readonly name = "InvalidValue";
}

/**
 * Decodes the frames of one link into values, and finds gaps in their sequences. Pure.
 *
 * It holds at most one unfinished frame, so call `onValues` only while `hasFrame` is false. The bytes of a frame must
 * belong to this decoder only, because the last value may point into them.
 */
export class StreamDecoder {
  readonly #options: StreamDecoderOptions;
  #substream: string | undefined;
  /** The sequence of the next value, if none is lost. */
  #expected = 0;
  #reader: ByteReader | undefined;
  /** Whether the frame has a dedicated buffer. */
  #isFrameAlone = false;
  /** The sequence of the next value in the frame. */
  #sequence = 0;
  /** Counts of this link, as in `Channel`. */
  items = 0;
  bytes = 0;
  missed = 0;
  invalid = 0;
  /** The number of values lost since the last one that was returned. */
  #gap = 0;

  constructor(options: StreamDecoderOptions) {
    this.#options = options;
  }

  get hasFrame(): boolean {
    return this.#reader !== undefined;
  }
  get progress(): SubstreamProgress | undefined {
    return this.#substream === undefined
      ? undefined
      : { substream: this.#substream, last: this.#expected - 1, unreported: this.#gap };
  }

  /** @throws DecodeError */
  onAccept(payload: Uint8Array): void {
    if (this.#substream !== undefined) throw new DecodeError("the consumer was accepted twice");
    const accept = decodeAccept(payload);
    const { before } = this.#options;
    this.#substream = accept.substream;
    this.#expected = accept.next;
    if (before?.substream !== accept.substream) return;
    if (before.last >= accept.next) throw new DecodeError("the substream's sequence went backwards");
    this.#countMissedBetweenLinks(accept, before.last + 1);
    // An earlier link counted these values as missed, but ended before they were reported to the application.
    this.#gap += before.unreported;
  }

  /** @throws DecodeError */
  onValues(payload: Uint8Array): void {
    if (this.#substream === undefined) throw new DecodeError("values arrived before the consumer was accepted");
    const reader = new ByteReader(payload);
    this.#sequence = reader.varint();
    if (this.#sequence < this.#expected) throw new DecodeError("the values repeat an earlier sequence number");
    if (reader.remaining === 0) throw new DecodeError("the frame has no values");
    this.#reader = reader;
    this.#isFrameAlone = isAloneInBuffer(payload);
  }

  /**
   * Returns the next value of the frame. Undefined if the frame is finished. While `hasFrame` is true, undefined means
   * that the schema rejected `refusedMax` values in a row.
   * @throws DecodeError; InvalidValue if the link has to be closed
   */
  next(refusedMax = Number.POSITIVE_INFINITY): Arrival | undefined {
    for (let refused = 0; this.#reader !== undefined && refused < refusedMax; refused++) {
      const reader = this.#reader;
      const bytes = reader.u32();
      if (bytes > LIMITS.streamValueBytesMax) throw new DecodeError(`a value is too large: got ${bytes} bytes`);
      const value = this.#decodeValue(reader, bytes);
      if (reader.remaining === 0) this.#reader = undefined;
      // Larger sequences are not exact in a JavaScript number.
      if (this.#sequence > Number.MAX_SAFE_INTEGER) throw new DecodeError("the sequence number is too large");
      const sequence = this.#sequence++;
      const lost = sequence - this.#expected;
      this.missed += lost;
      this.#gap += lost;
      this.#expected = sequence + 1;
      this.items++;
      this.bytes += bytes;
      const checked = this.#options.validate(value);
      if (checked.ok) {
        const missed = this.#gap;
        this.#gap = 0;
        return { message: { value: checked.value, from: this.#options.from, sequence, missed }, bytes };
      }
      this.invalid++;
      this.missed++;
      this.#gap++;
      if (this.#options.onInvalid === "disconnect")
        throw new InvalidValue("a value cannot be decoded or does not match the schema");
    }
    return undefined;
  }

  /** Values sent between two links are lost. */
  #countMissedBetweenLinks({ next }: Accept, expected: number): void {
    this.missed += next - expected;
    this.#gap += next - expected;
  }

  #decodeValue(reader: ByteReader, bytes: number): unknown {
    const end = reader.position + bytes;
    // Only the last value may point into the buffer. The application can transfer the buffer of a value that it got,
    // and would take unread values with it.
    reader.mayGiveBuffer = this.#isFrameAlone && reader.remaining === bytes;
    try {
      const value = this.#options.read(reader, bytes);
      reader.endAt(end);
      return value;
    } catch (cause) {
      if (cause instanceof DecodeError) throw cause;
      throw new DecodeError("a value cannot be decoded", { cause });
    }
  }
}

/**
 * The producer may notice the end of a link much later than the consumer, and keeps the substream for a while after
 * that. If the producer has dropped the substream, the new substream has a different token.
 */
const KEPT_MS = 4 * LIMITS.streamSubstreamKeptMs;

/**
 * Remembers the progress with producers whose links ended, so that a consumer that reconnects learns how many values it
 * missed. A producer may leave the catalog meanwhile, as in a long partition.
 */
export class SavedProgress {
  /** Oldest first. */
  readonly #kept = new Map<PeerId, { readonly progress: SubstreamProgress; readonly untilMs: number }>();

  keep(id: PeerId, progress: SubstreamProgress, nowMs: number): void {
    this.#kept.delete(id);
    this.#kept.set(id, { progress, untilMs: nowMs + KEPT_MS });
    for (const [oldest, { untilMs }] of this.#kept) {
      if (untilMs > nowMs && this.#kept.size <= LIMITS.streamProgressMax) break;
      this.#kept.delete(oldest);
    }
  }

  of(id: PeerId, nowMs: number): SubstreamProgress | undefined {
    const kept = this.#kept.get(id);
    return kept !== undefined && kept.untilMs > nowMs ? kept.progress : undefined;
  }
}
