// Encodes and decodes the payloads of hello and close frames.
import { Buffer } from "node:buffer";
import { assert, LIMITS } from "../env/index.ts";
import { ByteReader, DecodeError } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import type { Hello, HelloSections, ReceivedHello } from "./types.ts";

/** Longest payload of a hello. The remaining 1 KiB is for the other fields. */
export const HELLO_PAYLOAD_BYTES_MAX = LIMITS.helloBytesMax - 1024;
/** Largest number of sections in one hello. */
export const HELLO_SECTIONS_MAX = 64;
const SECTION_MAX = 0xffff;
const VERSION_MAX = 0xffff;
const CLOSE_CODE_MAX = 0xffffff;

/**
 * Layout: versionMin and versionMax (varint), network (32 bytes), features (u32), proof and payload (length and bytes).
 * Sections follow up to the end, in ascending order: number, length and bytes of each. Version 0.1.0 reads no further than
 * the payload.
 */
export function encodeHello(hello: Hello): Uint8Array {
  assert(isVersionRange(hello), "versions must satisfy 0 < versionMin <= versionMax");
  assert(hello.proof.length <= LIMITS.helloProofBytesMax, "the proof must not exceed its size limit");
  assert(hello.payload.length <= HELLO_PAYLOAD_BYTES_MAX, "the hello payload must not exceed its size limit");
  const writer = new ByteWriter(128 + hello.payload.length)
    .varint(hello.versionMin)
    .varint(hello.versionMax)
    .id(hello.network)
    .u32(hello.features)
    .bytes(hello.proof)
    .bytes(hello.payload);
  if (hello.sections !== undefined) writeSections(writer, hello.sections);
  assert(writer.length <= LIMITS.helloBytesMax, "the payload and sections must fit in one hello");
  return writer.finish();
}

function writeSections(writer: ByteWriter, sections: HelloSections): void {
  assert(sections.size <= HELLO_SECTIONS_MAX, "the number of sections must not exceed its limit");
  for (const [number, bytes] of [...sections].sort(([a], [b]) => a - b)) {
    assert(number <= SECTION_MAX, "a section number must fit in 16 bits");
    writer.varint(number).bytes(bytes);
  }
}

/** @throws DecodeError */
export function decodeHello(bytes: Uint8Array): ReceivedHello {
  const reader = new ByteReader(bytes);
  const hello = {
    versionMin: reader.varint(VERSION_MAX),
    versionMax: reader.varint(VERSION_MAX),
    network: reader.id(),
    features: reader.u32(),
    proof: reader.bytesCopy(LIMITS.helloProofBytesMax),
    payload: reader.bytesCopy(HELLO_PAYLOAD_BYTES_MAX),
    sections: readSections(reader),
  };
  if (!isVersionRange(hello)) throw new DecodeError("empty version range in hello");
  return hello;
}

function readSections(reader: ByteReader): HelloSections {
  const sections = new Map<number, Uint8Array>();
  let previous = -1;
  while (reader.remaining > 0) {
    const number = reader.varint(SECTION_MAX);
    if (number <= previous) throw new DecodeError("hello sections are not sorted");
    if (sections.size === HELLO_SECTIONS_MAX) throw new DecodeError(`more than ${HELLO_SECTIONS_MAX} sections`);
    previous = number;
    sections.set(number, reader.bytesCopy(LIMITS.helloBytesMax));
  }
  return sections;
}

interface VersionRange {
  readonly versionMin: number;
  readonly versionMax: number;
}

function isVersionRange({ versionMin, versionMax }: VersionRange): boolean {
  return versionMin >= 1 && versionMin <= versionMax && versionMax <= VERSION_MAX;
}

/** Returns the highest version that both peers support, or undefined. Both ends get the same result. */
export function negotiateVersion(ours: VersionRange, theirs: VersionRange): number | undefined {
  const highest = Math.min(ours.versionMax, theirs.versionMax);
  return highest >= Math.max(ours.versionMin, theirs.versionMin) ? highest : undefined;
}

/** The payload of a close frame. The code is for software, and the reason is for humans. */
export interface CloseNotice {
  readonly code: number;
  readonly reason: string;
}

/** Encodes a close frame's payload. A reason longer than `LIMITS.closeReasonBytesMax` is truncated. */
export function encodeClose({ code, reason }: CloseNotice): Uint8Array {
  assert(code <= CLOSE_CODE_MAX, "the close code must not exceed its limit");
  return new ByteWriter(16 + LIMITS.closeReasonBytesMax)
    .varint(code)
    .text(cutText(reason, LIMITS.closeReasonBytesMax))
    .finish();
}

/** @throws DecodeError */
export function decodeClose(bytes: Uint8Array): CloseNotice {
  const reader = new ByteReader(bytes);
  const notice = { code: reader.varint(CLOSE_CODE_MAX), reason: reader.text(LIMITS.closeReasonBytesMax) };
  reader.end();
  return notice;
}

/** Truncates a string to at most `bytesMax` UTF-8 bytes, at a character boundary. */
export function cutText(text: string, bytesMax: number): string {
  if (text.length * 3 <= bytesMax || Buffer.byteLength(text) <= bytesMax) return text;
  let cut = text.slice(0, bytesMax);
  // A cut inside a surrogate pair would leave half a character, which UTF-8 cannot encode.
  while (Buffer.byteLength(cut) > bytesMax || isHighSurrogate(cut)) cut = cut.slice(0, -1);
  return cut;
}

function isHighSurrogate(text: string): boolean {
  const last = text.charCodeAt(text.length - 1);
  return last >= 0xd800 && last <= 0xdbff;
}
