/**
 * MRTD, from the table in which a firmware tells the host how to load it (Intel's TDX Virtual Firmware Design Guide).
 */
import { createHash } from "node:crypto";
import { DecodeError } from "../../wire/index.ts";
import { guidBytes, partOf } from "./binary-helpers.ts";

const TABLE_FOOTER = guidBytes("96b582de-1fb2-45f7-baea-a366c55a082d");
const METADATA_ENTRY = guidBytes("e47a6535-984a-4798-865e-4685a7bf8ec2");
/** Each entry of the table, and the table itself, ends with its length and a GUID. */
const TRAILER_BYTES = 18;
const PAGE_BYTES = 4_096;
const CHUNK_BYTES = 256;
const FOUR_GIB = 2 ** 32;
/** OVMF has 6 sections of 4 MiB in all. */
const SECTIONS_MAX = 64;
const LOADED_BYTES_MAX = 64 * 2 ** 20;
/** QEMU knows these types and a fourth, for scratch memory. */
const TYPE = { code: 0, variables: 1, last: 3 } as const;

export interface FirmwareSection {
  readonly address: number;
  readonly bytes: number;
  /** The content, if MRTD covers it. Of other sections, MRTD covers only the addresses. */
  readonly measured: Buffer | undefined;
}

/** @throws DecodeError */
export function parseFirmware(file: Uint8Array): readonly FirmwareSection[] {
  const offset = metadataOffset(file);
  const header = partOf(file, offset, 16, "its TDX metadata");
  if (header.toString("latin1", 0, 4) !== "TDVF" || header.readUInt32LE(8) !== 1)
    throw new DecodeError("its TDX metadata is not TDVF version 1");
  const count = header.readUInt32LE(12);
  if (count > SECTIONS_MAX || header.readUInt32LE(4) !== 16 + 32 * count)
    throw new DecodeError(`its TDX metadata has an invalid number of sections, ${count}`);
  const sections = Array.from({ length: count }, (_, index) =>
    parseSection(file, partOf(file, offset + 16 + 32 * index, 32, "its TDX metadata"), `section ${index}`),
  );
  let end = 0;
  for (const { address, bytes } of sections.toSorted((a, b) => a.address - b.address)) {
    if (address < end) throw new DecodeError("its sections overlap in memory");
    end = address + bytes;
  }
  const total = sections.reduce((sum, { bytes }) => sum + bytes, 0);
  if (total > LOADED_BYTES_MAX)
    throw new DecodeError(`its sections take ${total} bytes, more than ${LOADED_BYTES_MAX}`);
  // A guest starts just below 4 GiB.
  if (!sections.some(({ address, bytes, measured }) => measured !== undefined && address + bytes === FOUR_GIB))
    throw new DecodeError("MRTD would not cover its first instruction");
  return sections;
}

/** The table ends 32 bytes before the file does, and is read backwards. */
function metadataOffset(file: Uint8Array): number {
  const trailerBefore = (end: number): Buffer => partOf(file, end - TRAILER_BYTES, TRAILER_BYTES, "its GUID table");
  const tableEnd = file.length - 32;
  const hasTable = tableEnd >= TRAILER_BYTES && trailerBefore(tableEnd).subarray(2).equals(TABLE_FOOTER);
  const start = hasTable ? tableEnd - trailerBefore(tableEnd).readUInt16LE(0) : tableEnd;
  for (let end = tableEnd - TRAILER_BYTES; end - TRAILER_BYTES >= start; ) {
    const trailer = trailerBefore(end);
    const length = trailer.readUInt16LE(0);
    if (length < TRAILER_BYTES || end - length < start) throw new DecodeError("its GUID table is damaged");
    end -= length;
    if (trailer.subarray(2).equals(METADATA_ENTRY))
      return file.length - partOf(file, end, 4, "its GUID table").readUInt32LE(0);
  }
  throw new DecodeError("it has no TDX metadata");
}

function parseSection(file: Uint8Array, entry: Buffer, name: string): FirmwareSection {
  const stored = partOf(file, entry.readUInt32LE(0), entry.readUInt32LE(4), name);
  const address = Number(entry.readBigUInt64LE(8));
  const bytes = Number(entry.readBigUInt64LE(16));
  const type = entry.readUInt32LE(24);
  const attributes = entry.readUInt32LE(28);
  if (type > TYPE.last || attributes > 1)
    throw new DecodeError(`${name} has type ${type} and attributes ${attributes}, which QEMU does not support`);
  if (bytes === 0 || address % PAGE_BYTES !== 0 || bytes % PAGE_BYTES !== 0 || address + bytes > FOUR_GIB)
    throw new DecodeError(`${name} is not made of whole pages below 4 GiB`);
  const isMeasured = attributes === 1;
  if (type === TYPE.code && !isMeasured) throw new DecodeError(`MRTD would not cover the code in ${name}`);
  const isStored = type === TYPE.code || type === TYPE.variables;
  if (stored.length !== (isStored ? bytes : 0) || (isMeasured && !isStored))
    throw new DecodeError(`${name} has ${stored.length} bytes in the file, and ${bytes} in memory`);
  return { address, bytes, measured: isMeasured ? stored : undefined };
}

/**
 * The TDX module hashes a record for each page that the host adds, and for each 256 bytes that the host has it measure.
 *
 * @param order - whether the host measures each page right after adding it (Linux 6.16), or adds a whole section first
 * (Ubuntu 24.04)
 */
export function mrTdOf(sections: readonly FirmwareSection[], order: "page" | "section"): string {
  const hash = createHash("sha384");
  const record = Buffer.alloc(128);
  const log = (operation: string, address: number): void => {
    record.fill(0).write(operation, "latin1");
    record.writeUInt32LE(address, 16);
    hash.update(record);
  };
  for (const { address, bytes, measured } of sections) {
    const step = order === "page" ? PAGE_BYTES : bytes;
    for (let start = 0; start < bytes; start += step) {
      for (let at = start; at < start + step; at += PAGE_BYTES) log("MEM.PAGE.ADD", address + at);
      if (measured === undefined) continue;
      for (let at = start; at < start + step; at += CHUNK_BYTES) {
        log("MR.EXTEND", address + at);
        hash.update(measured.subarray(at, at + CHUNK_BYTES));
      }
    }
  }
  return hash.digest("hex");
}
