import { ID_BYTES, UniqueId } from "../../identity/index.ts";
import type { Index, LogPosition } from "../../raft/index.ts";
import { CorruptionError } from "./frames.ts";

const CAPACITY_MIN = 4 * 1024;
/** A buffer that grew beyond this is released after its use. */
const CAPACITY_KEPT = 1024 * 1024;

/** Writes values into a buffer that it reuses. */
export class RecordWriter {
  #buffer = Buffer.alloc(CAPACITY_MIN);
  #length = 0;

  /** Starts over, reserving the first `length` bytes. Overwrites everything that was returned before. */
  restart(length: number): void {
    if (this.#buffer.length > CAPACITY_KEPT) this.#buffer = Buffer.alloc(CAPACITY_MIN);
    this.#length = 0;
    this.#reserve(length);
  }
  get length(): number {
    return this.#length;
  }
  /** Returns all bytes written so far, and `spare` free ones after them. */
  take(spare: number): Buffer {
    const length = this.#length;
    this.#reserve(spare);
    this.#length = length;
    return this.#buffer.subarray(0, length + spare);
  }

  uint8(value: number): void {
    const at = this.#reserve(1);
    this.#buffer.writeUInt8(value, at);
  }
  uint16(value: number): void {
    const at = this.#reserve(2);
    this.#buffer.writeUInt16LE(value, at);
  }
  uint32(value: number): void {
    const at = this.#reserve(4);
    this.#buffer.writeUInt32LE(value, at);
  }
  /** Writes a safe integer. */
  integer(value: number): void {
    const at = this.#reserve(8);
    this.#buffer.writeDoubleLE(value, at);
  }
  bytes(value: Uint8Array): void {
    const at = this.#reserve(value.length);
    this.#buffer.set(value, at);
  }
  id(value: UniqueId): void {
    this.bytes(UniqueId.toBytes(value));
  }
  /** Writes at most 65,535 bytes of UTF-8. */
  text(value: string): void {
    const bytes = Buffer.from(value);
    this.uint16(bytes.length);
    this.bytes(bytes);
  }
  /** Writes whether there is a value, and the value through `write`. */
  optional<T>(value: T | undefined, write: (value: T) => void): void {
    this.uint8(value === undefined ? 0 : 1);
    if (value !== undefined) write(value);
  }
  place({ index, term }: LogPosition): void {
    this.integer(index);
    this.integer(term);
  }
  /** The buffer with the bytes written so far, for checksums over them. */
  get written(): Buffer {
    return this.#buffer;
  }

  /** Reserves bytes and returns their position. It may replace the buffer, so it must run before `#buffer` is read. */
  #reserve(bytes: number): number {
    const at = this.#length;
    this.#length += bytes;
    if (this.#length > this.#buffer.length) {
      const next = Buffer.alloc(Math.max(this.#length, this.#buffer.length * 2));
      this.#buffer.copy(next, 0, 0, at);
      this.#buffer = next;
    }
    return at;
  }
}

/**
 * Reads what `RecordWriter` wrote, within given bounds.
 *
 * @throws CorruptionError
 */
export class RecordReader {
  readonly bytes: Buffer;
  readonly #end: number;
  #at: number;

  constructor(bytes: Buffer, from: number, to: number) {
    this.bytes = bytes;
    this.#at = from;
    this.#end = to;
  }
  get isAtEnd(): boolean {
    return this.#at === this.#end;
  }

  uint8(): number {
    return this.bytes.readUInt8(this.skip(1));
  }
  uint16(): number {
    return this.bytes.readUInt16LE(this.skip(2));
  }
  uint32(): number {
    return this.bytes.readUInt32LE(this.skip(4));
  }
  integer(): number {
    const value = this.bytes.readDoubleLE(this.skip(8));
    if (!Number.isSafeInteger(value) || value < 0)
      throw new CorruptionError("a record contains an invalid log position");
    return value;
  }
  id(): UniqueId {
    const at = this.skip(ID_BYTES);
    return UniqueId.fromBytes(this.bytes.subarray(at, at + ID_BYTES));
  }
  text(): string {
    const length = this.uint16();
    const at = this.skip(length);
    return this.bytes.toString("utf8", at, at + length);
  }
  optional<T>(read: () => T): T | undefined {
    return this.uint8() === 0 ? undefined : read();
  }
  place(): LogPosition {
    const index: Index = this.integer();
    return { index, term: this.integer() };
  }
  /**
   * Skips `count` bytes.
   *
   * @returns the position of the first of them
   */
  skip(count: number): number {
    const at = this.#at;
    if (count > this.#end - at) throw new CorruptionError("a record ends in the middle of a field");
    this.#at += count;
    return at;
  }
}
