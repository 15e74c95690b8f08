/**
 * A decoder for the `.lzma` format with a stated size, which Node.js lacks. It follows the specification in the LZMA
 * SDK.
 */
import { DecodeError } from "../../wire/index.ts";
import { partOf } from "./binary-helpers.ts";

const HEADER_BYTES = 13;
/** States below this one follow a literal. */
const FIRST_MATCH_STATE = 7;

/** @throws DecodeError */
export function decompressLzma(stream: Uint8Array, bytesMax: number): Buffer {
  const header = partOf(stream, 0, HEADER_BYTES, "an LZMA header");
  const properties = header.readUInt8(0);
  const bytes = Number(header.readBigUInt64LE(5));
  if (properties >= 9 * 5 * 5) throw new DecodeError("an LZMA header is damaged");
  if (bytes > bytesMax) throw new DecodeError(`it would unpack to more than ${bytesMax} bytes`);
  return new LzmaDecoder(new RangeDecoder(stream.subarray(HEADER_BYTES)), properties, bytes).run();
}

/** Probabilities that a bit is zero, in 2,048ths. */
function probabilities(count: number): Uint16Array {
  return new Uint16Array(count).fill(1_024);
}

class RangeDecoder {
  readonly #input: Uint8Array;
  #offset = 1;
  #range = 0xffff_ffff;
  #code = 0;

  constructor(input: Uint8Array) {
    this.#input = input;
    for (let count = 0; count < 4; count++) this.#shiftIn();
  }

  bit(model: Uint16Array, index: number): number {
    const probability = model[index] as number;
    const bound = (this.#range >>> 11) * probability;
    const bit = this.#code < bound ? 0 : 1;
    if (bit === 0) {
      this.#range = bound;
      model[index] = probability + ((2_048 - probability) >> 5);
    } else {
      this.#range -= bound;
      this.#code -= bound;
      model[index] = probability - (probability >> 5);
    }
    this.#normalize();
    return bit;
  }

  /** A number whose highest bit comes first. The bits so far choose the probability of the next. */
  tree(model: Uint16Array, base: number, bits: number): number {
    let node = 1;
    for (let count = 0; count < bits; count++) node = 2 * node + this.bit(model, base + node);
    return node - (1 << bits);
  }

  reversedTree(model: Uint16Array, base: number, bits: number): number {
    const read = this.tree(model, base, bits);
    let value = 0;
    for (let count = 0; count < bits; count++) value = 2 * value + ((read >> count) & 1);
    return value;
  }

  /** A number whose bits are not modeled. */
  direct(bits: number): number {
    let value = 0;
    for (let count = 0; count < bits; count++) {
      this.#range >>>= 1;
      const bit = this.#code < this.#range ? 0 : 1;
      this.#code -= bit * this.#range;
      value = 2 * value + bit;
      this.#normalize();
    }
    return value;
  }

  #normalize(): void {
    if (this.#range >= 2 ** 24) return;
    this.#range *= 256;
    this.#shiftIn();
  }

  #shiftIn(): void {
    const byte = this.#input[this.#offset++];
    if (byte === undefined) throw new DecodeError("its LZMA data is truncated");
    this.#code = ((this.#code << 8) | byte) >>> 0;
  }
}

class LzmaDecoder {
  readonly #input: RangeDecoder;
  readonly #output: Buffer;
  readonly #contextBits: number;
  readonly #literalPositionMask: number;
  readonly #positionMask: number;
  readonly #literals: Uint16Array;
  readonly #isMatch = probabilities(12 * 16);
  readonly #isLong = probabilities(12 * 16);
  /**
   * Four questions for each state: is it a recent distance, and is it older than the first, second and third of them?
   */
  readonly #recency = probabilities(12 * 4);
  readonly #slots = probabilities(4 * 64);
  readonly #nearBits = probabilities(128);
  readonly #lowBits = probabilities(16);
  readonly #newLengths = probabilities(512);
  readonly #recentLengths = probabilities(512);
  /** The last four distances, newest first. */
  readonly #distances = [1, 1, 1, 1];
  #state = 0;
  #position = 0;

  constructor(input: RangeDecoder, properties: number, bytes: number) {
    const literalPositionBits = Math.floor(properties / 9) % 5;
    this.#input = input;
    this.#output = Buffer.alloc(bytes);
    this.#contextBits = properties % 9;
    this.#literalPositionMask = (1 << literalPositionBits) - 1;
    this.#positionMask = (1 << Math.floor(properties / 45)) - 1;
    this.#literals = probabilities(0x300 << (this.#contextBits + literalPositionBits));
  }

  run(): Buffer {
    const output = this.#output;
    while (this.#position < output.length) {
      const phase = this.#position & this.#positionMask;
      if (this.#input.bit(this.#isMatch, 16 * this.#state + phase) === 0) {
        output[this.#position] = this.#decodeLiteral();
        this.#position++;
        continue;
      }
      const end = this.#position + this.#decodeMatch(phase);
      const distance = this.#distances[0] as number;
      if (distance > this.#position || end > output.length) throw new DecodeError("its LZMA data is damaged");
      for (let at = this.#position; at < end; at++) output[at] = output[at - distance] as number;
      this.#position = end;
    }
    return output;
  }

  #decodeLiteral(): number {
    const [state, position, bits] = [this.#state, this.#position, this.#contextBits];
    const previous = position === 0 ? 0 : (this.#output[position - 1] as number);
    const base = 0x300 * (((position & this.#literalPositionMask) << bits) + (previous >> (8 - bits)));
    // After a match, the byte that would have continued it predicts this one, up to the first bit that differs.
    let isPredicted = state >= FIRST_MATCH_STATE;
    const expected = isPredicted ? (this.#output[position - (this.#distances[0] as number)] as number) : 0;
    let node = 1;
    for (let shift = 7; shift >= 0; shift--) {
      const expectedBit = (expected >> shift) & 1;
      const bit = this.#input.bit(this.#literals, base + node + (isPredicted ? 0x100 << expectedBit : 0));
      isPredicted &&= bit === expectedBit;
      node = 2 * node + bit;
    }
    this.#state = state < 10 ? Math.max(state - 3, 0) : state - 6;
    return node - 0x100;
  }

  /** Returns the length of a match, and puts its distance first. */
  #decodeMatch(phase: number): number {
    const [input, state, distances] = [this.#input, this.#state, this.#distances];
    const followsLiteral = state < FIRST_MATCH_STATE;
    if (input.bit(this.#recency, 4 * state) === 0) {
      const length = this.#decodeLength(this.#newLengths, phase);
      distances.pop();
      distances.unshift(this.#decodeDistance(length));
      this.#state = followsLiteral ? 7 : 10;
      return length;
    }
    let age = 0;
    while (age < 3 && input.bit(this.#recency, 4 * state + 1 + age) === 1) age++;
    if (age === 0 && input.bit(this.#isLong, 16 * state + phase) === 0) {
      this.#state = followsLiteral ? 9 : 11;
      return 1;
    }
    distances.unshift(...distances.splice(age, 1));
    this.#state = followsLiteral ? 8 : 11;
    return this.#decodeLength(this.#recentLengths, phase);
  }

  /**
   * The model has 16 small trees for short lengths, 16 for medium ones, and one for the rest. No tree uses its index 0,
   * so two choices fit there.
   */
  #decodeLength(model: Uint16Array, phase: number): number {
    if (this.#input.bit(model, 0) === 0) return 2 + this.#input.tree(model, 8 * phase, 3);
    if (this.#input.bit(model, 128) === 0) return 10 + this.#input.tree(model, 128 + 8 * phase, 3);
    return 18 + this.#input.tree(model, 256, 8);
  }

  #decodeDistance(length: number): number {
    const slot = this.#input.tree(this.#slots, 64 * Math.min(length - 2, 3), 6);
    if (slot < 4) return 1 + slot;
    const bits = (slot >> 1) - 1;
    const base = (2 + (slot & 1)) * (1 << bits);
    if (slot < 14) return 1 + base + this.#input.reversedTree(this.#nearBits, base - slot, bits);
    return 1 + base + 16 * this.#input.direct(bits - 4) + this.#input.reversedTree(this.#lowBits, 0, 4);
  }
}
