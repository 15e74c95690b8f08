// The frame format, with batching for writes and incremental decoding for reads.
import { Buffer } from "node:buffer";
import { assert, LIMITS } from "../env/index.ts";
import { DecodeError } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";
import { CLOSE } from "./types.ts";

/** The version of the frame layout, sent in every frame. Other versions are rejected with `versionMismatch`. */
export const FRAME_VERSION = 1;
/** A header is the length of what follows it (u32, big-endian), the version (u8) and the kind (u8). */
export const FRAME_HEADER_BYTES = 6;
/** Bytes of version and kind, which the length includes. */
const COUNTED_BYTES = 2;

/** The link's built-in frame kinds. Protocol kinds start at `first`. Only paced links use 5 to 7. */
export const KIND = {
  hello: 0,
  close: 1,
  ping: 2,
  pong: 3,
  proofs: 4,
  mark: 5,
  receipt: 6,
  piece: 7,
  first: 16,
} as const;

export interface Frame {
  readonly kind: number;
  /**
   * A view of received bytes. Copy it to keep it for long. No other frame contains these bytes, but the buffer may hold
   * other frames too (see `isAloneInBuffer`).
   */
  readonly payload: Uint8Array;
}

/** Writes the header of a frame. */
export function writeFrameHeader(target: Uint8Array, offset: number, kind: number, payloadBytes: number): void {
  const length = payloadBytes + COUNTED_BYTES;
  target[offset] = length >>> 24;
  target[offset + 1] = length >>> 16;
  target[offset + 2] = length >>> 8;
  target[offset + 3] = length;
  target[offset + 4] = FRAME_VERSION;
  target[offset + 5] = kind;
}

const HEADER_TO_COME = new Uint8Array(FRAME_HEADER_BYTES);

/** Starts a frame. Everything written until `finishFrame` is the payload. */
export function beginFrame(writer: ByteWriter): ByteWriter {
  return writer.fixed(HEADER_TO_COME);
}

/** Returns the frame as one buffer, which belongs to the caller. The writer is empty again. */
export function finishFrame(writer: ByteWriter, kind: number): Uint8Array {
  const frame = writer.finish();
  writeFrameHeader(frame, 0, kind, frame.length - FRAME_HEADER_BYTES);
  return frame;
}

/** Encodes one frame into a new buffer. Links use `FrameBatch` instead. */
export function encodeFrame(kind: number, payload: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(FRAME_HEADER_BYTES + payload.length);
  writeFrameHeader(bytes, 0, kind, payload.length);
  bytes.set(payload, FRAME_HEADER_BYTES);
  return bytes;
}

/** Payloads and encoded frames up to this length are copied into the batch. Larger ones are written without a copy. */
const COPIED_BYTES_MAX = 16 * 1024;

/** A placeholder kind for a frame that is already encoded. */
const ENCODED = -1;

/**
 * Frames that are queued until the end of the tick, to be written together. `#kinds` and `#payloads` each have one item
 * per frame or part of a frame.
 */
export class FrameBatch {
  #kinds: number[] = [];
  /** Payloads. Where the kind is `ENCODED`, the payload is a whole frame or a part of one. */
  #payloads: Uint8Array[] = [];
  #bytes = 0;

  /** Bytes of all waiting frames, headers included. */
  get bytes(): number {
    return this.#bytes;
  }

  add(kind: number, payload: Uint8Array): void {
    this.#kinds.push(kind);
    this.#payloads.push(payload);
    this.#bytes += FRAME_HEADER_BYTES + payload.length;
  }

  /** @param frame - a frame of `encodeFrame` or `finishFrame`, or the next part of it */
  addEncoded(frame: Uint8Array): void {
    this.#kinds.push(ENCODED);
    this.#payloads.push(frame);
    this.#bytes += frame.length;
  }

  /**
   * Empties the batch and returns the buffers to write. Small frames are joined into one buffer. Large payloads are not
   * copied, so each remains a separate buffer.
   */
  take(): Uint8Array[] {
    const kinds = this.#kinds;
    const payloads = this.#payloads;
    this.#kinds = [];
    this.#payloads = [];
    this.#bytes = 0;

    // A single encoded frame is already a buffer. This is the usual case under light load.
    if (payloads.length === 1 && kinds[0] === ENCODED) return payloads;
    const buffers: Uint8Array[] = [];
    for (let next = 0; next < payloads.length; ) {
      const from = next;
      let size = 0;
      let large: Uint8Array | undefined;
      while (next < payloads.length && large === undefined) {
        const payload = payloads[next] as Uint8Array;
        size += headerBytesOf(kinds[next++] as number);
        if (payload.length > COPIED_BYTES_MAX) large = payload;
        else size += payload.length;
      }
      if (size > 0) buffers.push(concatenate(kinds, payloads, from, next, size));
      if (large !== undefined) buffers.push(large);
    }
    return buffers;
  }
}

function headerBytesOf(kind: number): number {
  return kind === ENCODED ? 0 : FRAME_HEADER_BYTES;
}

/** Joins the headers and small payloads of the frames from `from` to `to` (exclusive). A large payload is left out. */
function concatenate(
  kinds: readonly number[],
  payloads: readonly Uint8Array[],
  from: number,
  to: number,
  size: number,
): Uint8Array {
  const target = Buffer.allocUnsafe(size);
  let offset = 0;
  for (let index = from; index < to; index += 1) {
    const payload = payloads[index] as Uint8Array;
    const kind = kinds[index] as number;
    if (kind !== ENCODED) writeFrameHeader(target, offset, kind, payload.length);
    offset += headerBytesOf(kind);
    if (payload.length > COPIED_BYTES_MAX) continue;
    target.set(payload, offset);
    offset += payload.length;
  }
  return target;
}

/**
 * The buffer of an incomplete frame has up to this many times the bytes that arrived. TLS delivers 16 KiB at a time, so
 * the first bytes of a frame of 64 KiB are not copied again.
 */
const PARTIAL_GROWTH = 8;
/** Size of a frame whose header is incomplete. */
const UNKNOWN = Number.POSITIVE_INFINITY;

/**
 * Decodes frames from a sequence of chunks, wherever the chunks are cut. It does no I/O: call `push` with received
 * bytes, then call `next` until it returns undefined.
 *
 * Memory is bounded by the chunks that are not decoded yet, plus eight times the received bytes of one incomplete
 * frame. A length is compared with its limit before anything is allocated for it.
 */
export class FrameDecoder {
  /**
   * Longest payload of a protocol's frame. Frames of the link itself have their own limit (`LIMITS.helloBytesMax`). May
   * change between frames.
   */
  payloadBytesMax: number;
  /** Chunks after `#chunk` that wait to be decoded. */
  #waiting: Uint8Array[] = [];
  #chunk: Uint8Array | undefined;
  #offset = 0;
  /** The received part of an incomplete frame. */
  #partial: Uint8Array | undefined;
  #partialBytes = 0;

  readonly #areChunksLent: boolean;
  /** True while `#chunk` is lent: its bytes are valid only until `copyLentChunk`. */
  #isLent = false;

  /** @param areChunksLent - true if a chunk's bytes are valid only until the next `copyLentChunk` */
  constructor(payloadBytesMax: number, areChunksLent = false) {
    assert(payloadBytesMax >= 0 && payloadBytesMax < 0x7fffffff, "the frame size limit must fit in the length field");
    this.payloadBytesMax = payloadBytesMax;
    this.#areChunksLent = areChunksLent;
  }

  /** True if bytes wait to be decoded, or if a frame is incomplete. */
  get hasBytes(): boolean {
    return this.#chunk !== undefined || this.#waiting.length > 0 || this.#partialBytes > 0;
  }

  /** Adds received bytes. The chunk belongs to the decoder from now on, unless chunks are lent. */
  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    if (this.#chunk !== undefined) {
      this.#waiting.push(this.#areChunksLent ? Buffer.from(chunk) : chunk);
      return;
    }
    this.#setChunk(chunk);
    this.#isLent = this.#areChunksLent;
  }

  /**
   * Copies the rest of a lent chunk, whose bytes may be overwritten after this call. Returned frames never reference
   * lent bytes.
   */
  copyLentChunk(): void {
    if (!this.#isLent) return;
    this.#isLent = false;
    if (this.#chunk !== undefined) this.#setChunk(Buffer.from(this.#chunk.subarray(this.#offset)));
  }

  /**
   * Returns the next complete frame, or undefined if more bytes are needed.
   *
   * @throws DecodeError for a frame that is too long or of an unknown version. The bytes after such a frame cannot be
   * decoded
   */
  next(): Frame | undefined {
    while (this.#chunk !== undefined) {
      const frame =
        this.#partialBytes > 0 ? this.#continuePartialFrame(this.#chunk) : this.#readWholeFrame(this.#chunk);
      if (frame !== undefined) return frame;
    }
    return undefined;
  }

  /** Discards all received bytes. */
  clear(): void {
    this.#waiting = [];
    this.#chunk = undefined;
    this.#partial = undefined;
    this.#partialBytes = 0;
  }

  /** Returns a frame that is contained in one chunk, without copying it. This is the usual case. */
  #readWholeFrame(chunk: Uint8Array): Frame | undefined {
    const start = this.#offset;
    const left = chunk.length - start;
    const size = left < FRAME_HEADER_BYTES ? UNKNOWN : this.#frameBytes(chunk, start);
    if (left < size) {
      this.#bufferPartial(chunk, start, left, size);
      this.#nextChunk();
      return undefined;
    }
    if (this.#isLent) {
      this.copyLentChunk();
      return this.#readWholeFrame(this.#chunk as Uint8Array);
    }
    this.#advanceInChunk(chunk, size);
    return viewFrame(chunk, start, size);
  }

  #continuePartialFrame(chunk: Uint8Array): Frame | undefined {
    if (this.#partialBytes < FRAME_HEADER_BYTES) {
      this.#appendToPartialFrame(chunk, FRAME_HEADER_BYTES);
      if (this.#partialBytes < FRAME_HEADER_BYTES) return undefined;
    }
    const size = this.#frameBytes(this.#partial as Uint8Array, 0);
    if (this.#chunk !== undefined) this.#appendToPartialFrame(this.#chunk, size);
    if (this.#partialBytes < size) return undefined;

    const whole = this.#partial as Uint8Array;
    this.#partial = undefined;
    this.#partialBytes = 0;
    return viewFrame(whole, 0, size);
  }

  /**
   * Length of the frame at `at`, header included.
   *
   * @throws DecodeError
   */
  #frameBytes(bytes: Uint8Array, at: number): number {
    const length =
      (bytes[at] as number) * 0x1000000 +
      (((bytes[at + 1] as number) << 16) | ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number));
    const version = bytes[at + 4] as number;
    if (version !== FRAME_VERSION) {
      throw new DecodeError(`unsupported frame version ${version}`, { closeCode: CLOSE.versionMismatch });
    }
    const payloadBytes = length - COUNTED_BYTES;
    const bytesMax = (bytes[at + 5] as number) < KIND.first ? LIMITS.helloBytesMax : this.payloadBytesMax;
    if (payloadBytes < 0) throw new DecodeError("frame has no kind");
    if (payloadBytes > bytesMax)
      throw new DecodeError(`frame of ${payloadBytes} bytes exceeds the limit of ${bytesMax}`);
    return FRAME_HEADER_BYTES + payloadBytes;
  }

  /** Moves bytes from the chunk to the incomplete frame, until that has `size` bytes or the chunk is used up. */
  #appendToPartialFrame(chunk: Uint8Array, size: number): void {
    const taken = Math.min(size - this.#partialBytes, chunk.length - this.#offset);
    this.#bufferPartial(chunk, this.#offset, taken, size);
    this.#advanceInChunk(chunk, taken);
  }

  /**
   * Copies bytes into the incomplete frame. Its buffer grows only as bytes arrive, so a large length in a header costs
   * no memory.
   */
  #bufferPartial(chunk: Uint8Array, start: number, length: number, size: number): void {
    const needed = this.#partialBytes + length;
    if (this.#partial === undefined || this.#partial.length < needed) {
      const ahead = size === UNKNOWN ? FRAME_HEADER_BYTES : needed * PARTIAL_GROWTH;
      const larger = Buffer.allocUnsafeSlow(Math.max(needed, Math.min(size, ahead)));
      if (this.#partial !== undefined) larger.set(this.#partial.subarray(0, this.#partialBytes));
      this.#partial = larger;
    }
    this.#partial.set(chunk.subarray(start, start + length), this.#partialBytes);
    this.#partialBytes = needed;
  }

  #advanceInChunk(chunk: Uint8Array, bytes: number): void {
    this.#offset += bytes;
    if (this.#offset >= chunk.length) this.#nextChunk();
  }

  #nextChunk(): void {
    this.#chunk = undefined;
    this.#isLent = false;
    const chunk = this.#waiting.shift();
    if (chunk !== undefined) this.#setChunk(chunk);
  }

  #setChunk(chunk: Uint8Array): void {
    this.#chunk = chunk;
    this.#offset = 0;
  }
}

/** Returns whether this payload's buffer holds only its frame. Frames that arrived together share one buffer. */
export function isAloneInBuffer({ buffer, byteOffset, length }: Uint8Array): boolean {
  return byteOffset === FRAME_HEADER_BYTES && byteOffset + length === buffer.byteLength;
}

/** Splits a frame of `encodeFrame` or `finishFrame` into kind and payload. */
export function splitFrame(frame: Uint8Array): Frame {
  return viewFrame(frame, 0, frame.length);
}

function viewFrame(bytes: Uint8Array, start: number, size: number): Frame {
  const from = bytes.byteOffset + start;
  return {
    kind: bytes[start + 5] as number,
    payload: new Uint8Array(bytes.buffer, from + FRAME_HEADER_BYTES, size - FRAME_HEADER_BYTES),
  };
}
