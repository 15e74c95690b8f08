// Encodes and decodes the payloads of hello and close frames.
import { assert, LIMITS } from "../env/index.ts";
import { type ByteReader, DecodeError } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";
import * as field from "./field-codecs.ts";
import { KIND } from "./frames.ts";
import { exact } from "./message-table.ts";
import type { Hello, HelloSections, ReceivedHello } from "./types.ts";

/** Longest payload of a hello. The remaining 1 KiB is for the other fields. */
export const HELLO_PAYLOAD_BYTES_MAX = LIMITS.helloBytesMax - 1024;
/** Largest number of sections in one hello. */
export const HELLO_SECTIONS_MAX = 64;
const SECTION_MAX = 0xffff;
const VERSION_MAX = 0xffff;
const CLOSE_CODE_MAX = 0xffffff;

/** The frames that open and close a link. */
export const CONTROL_FRAMES = {
  hello: exact(KIND.hello, {
    versionMin: field.varint(VERSION_MAX),
    versionMax: field.varint(VERSION_MAX),
    network: field.id(),
    features: field.u32,
    proof: field.bytes(LIMITS.helloProofBytesMax),
    payload: field.bytes(HELLO_PAYLOAD_BYTES_MAX),
    /** Sections follow up to the end, in ascending order: number, length and bytes of each. */
    sections: field.custom("sections", writeSections, readSections),
  }),
  /** The code is for software, and the reason is for humans. */
  close: exact(KIND.close, {
    code: field.varint(CLOSE_CODE_MAX),
    reason: field.truncatedText(LIMITS.closeReasonBytesMax),
  }),
};

export function encodeHello(hello: Hello): Uint8Array {
  assert(isVersionRange(hello), "versions must satisfy 0 < versionMin <= versionMax");
  assert(hello.proof.length <= LIMITS.helloProofBytesMax, "the proof must not exceed its size limit");
  assert(hello.payload.length <= HELLO_PAYLOAD_BYTES_MAX, "the hello payload must not exceed its size limit");
  const bytes = CONTROL_FRAMES.hello.encode({ ...hello, sections: hello.sections ?? new Map() });
  assert(bytes.length <= LIMITS.helloBytesMax, "the payload and sections must fit in one hello");
  return bytes;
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
  const hello = CONTROL_FRAMES.hello.decode(bytes);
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

export type CloseNotice = field.ValueOf<typeof CONTROL_FRAMES.close.body>;

/** Encodes a close frame's payload. A reason longer than `LIMITS.closeReasonBytesMax` is truncated. */
export function encodeClose(notice: CloseNotice): Uint8Array {
  assert(notice.code <= CLOSE_CODE_MAX, "the close code must not exceed its limit");
  return CONTROL_FRAMES.close.encode(notice);
}

/** @throws DecodeError */
export function decodeClose(bytes: Uint8Array): CloseNotice {
  return CONTROL_FRAMES.close.decode(bytes);
}
