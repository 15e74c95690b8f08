/**
 * The digest under which the firmware measures a kernel. A bzImage is also a PE file, and the digest is its
 * Authenticode hash.
 */
import { DecodeError } from "../../wire/index.ts";
import { guidBytes, offsetsOf, partOf } from "./binary-helpers.ts";
import { sha384 } from "./measured-boot-events.ts";

const CC_MEASUREMENT_PROTOCOL = guidBytes("96751a3d-72f4-41a6-a794-ed5d0e67ae6b");
const TCG2_PROTOCOL = guidBytes("607f766c-7455-42be-930b-e4d76db2720f");
/** Offsets in the setup header of Linux's x86 boot protocol. */
const SETUP = {
  magic: 0x202,
  version: 0x206,
  loader: 0x210,
  loadFlags: 0x211,
  initrdAddress: 0x218,
  initrdBytes: 0x21c,
  heapEnd: 0x224,
  commandLineAddress: 0x228,
  initrdAddressMax: 0x22c,
  extendedFlags: 0x236,
  commandLineBytesMax: 0x238,
  end: 0x23c,
} as const;
const LOADED_HIGH = 0x01;
const CAN_USE_HEAP = 0x80;
const CAN_BE_ABOVE_4G = 0x02;
/** QEMU keeps this much free for ACPI tables, at the top of the memory below 4 GiB. */
const ACPI_BYTES = 0x28000;
const MIB = 2 ** 20;

export interface KernelImage {
  /** The file without its signatures. */
  readonly content: Buffer;
  /** The two fields that signing changes, and that the hash therefore leaves out. */
  readonly checksumOffset: number;
  readonly signaturesEntryOffset: number;
  readonly commandLineBytesMax: number;
}

/** @throws DecodeError */
export function parseKernel(file: Uint8Array): KernelImage {
  const setup = partOf(file, 0, SETUP.end, "its setup header");
  if (setup.toString("latin1", SETUP.magic, SETUP.version) !== "HdrS") throw new DecodeError("it is not a bzImage");
  if (setup.readUInt16LE(SETUP.version) < 0x20c || (setup.readUInt8(SETUP.loadFlags) & LOADED_HIGH) === 0)
    throw new DecodeError("its boot protocol is older than 2.12");
  // The firmware starts a kernel that is no PE file without measuring it.
  if (setup.toString("latin1", 0, 2) !== "MZ") throw new DecodeError("it has no EFI stub");
  const peOffset = setup.readUInt32LE(0x3c);
  // In a bzImage, the PE header precedes the setup header.
  const pe = partOf(setup.subarray(0, SETUP.magic), peOffset, 176, "its PE header");
  if (pe.toString("latin1", 0, 4) !== "PE\0\0" || pe.readUInt16LE(4) !== 0x8664 || pe.readUInt16LE(24) !== 0x20b)
    throw new DecodeError("its EFI stub is not for x86-64");
  if (pe.readUInt32LE(132) < 5) throw new DecodeError("its PE header has no entry for signatures");
  const content = partOf(file, 0, file.length - pe.readUInt32LE(172), "its signature");
  const headers = partOf(content, 0, pe.readUInt32LE(84), "its PE header");
  const table = partOf(headers, peOffset + 24 + pe.readUInt16LE(20), 40 * pe.readUInt16LE(6), "its section table");
  checkSections(table, headers.length, content.length);
  return {
    content,
    checksumOffset: peOffset + 88,
    signaturesEntryOffset: peOffset + 168,
    commandLineBytesMax: setup.readUInt32LE(SETUP.commandLineBytesMax),
  };
}

/**
 * Authenticode hashes the headers, the sections and then the rest. Without gaps and overlaps, that is simply the file
 * in order.
 */
function checkSections(table: Buffer, headerBytes: number, fileBytes: number): void {
  const sections = Array.from({ length: table.length / 40 }, (_, index) => ({
    bytes: table.readUInt32LE(40 * index + 16),
    offset: table.readUInt32LE(40 * index + 20),
  }));
  let end = headerBytes;
  for (const { offset, bytes } of sections.filter((one) => one.bytes > 0).sort((a, b) => a.offset - b.offset)) {
    if (offset !== end) throw new DecodeError("its sections overlap or leave gaps");
    end += bytes;
  }
  if (end > fileBytes || end < SETUP.end) throw new DecodeError("it is truncated");
}

/**
 * The stub is not compressed, so it shows which protocols of the firmware it asks for. A compiler may split a GUID into
 * words.
 */
function asksFor(protocol: Buffer, { content }: KernelImage): boolean {
  return [0, 4, 8, 12].every((at) => content.includes(protocol.subarray(at, at + 4)));
}

export function measuresInitrd(kernel: KernelImage): boolean {
  const eventNames = ["Linux initrd", "LOADED_IMAGE::LoadOptions"];
  return asksFor(CC_MEASUREMENT_PROTOCOL, kernel) && eventNames.every((name) => kernel.content.includes(name));
}

/** If the stub finds a TPM, it measures the command line and the initrd into that instead of RTMR2. */
export function prefersTpm(kernel: KernelImage): boolean {
  return asksFor(TCG2_PROTOCOL, kernel);
}

/** A copy whose stub never finds a TPM, because it asks for a protocol that does not exist. */
export function withoutTpm(file: Uint8Array): Buffer {
  const copy = Buffer.from(file);
  for (const at of offsetsOf(TCG2_PROTOCOL, copy)) copy.write("no TPM in guests", at, "latin1");
  return copy;
}

/** Where QEMU's q35 machine would put an initrd. It is negative if the initrd does not fit. */
export function initrdAddress({ content }: KernelImage, initrdBytes: number, memoryMiB: number): number {
  const lowMemoryBytes = (memoryMiB >= 2_816 ? 2_048 : memoryMiB) * MIB;
  const isAnywhere = (content.readUInt16LE(SETUP.extendedFlags) & CAN_BE_ABOVE_4G) !== 0;
  const kernelLimit = isAnywhere ? Number.POSITIVE_INFINITY : content.readUInt32LE(SETUP.initrdAddressMax);
  return Math.floor((Math.min(kernelLimit, lowMemoryBytes - ACPI_BYTES - 1) - initrdBytes) / 4_096) * 4_096;
}

/** The digests of the kernel as it is, and after QEMU has filled in the setup header as a boot loader would. */
export function kernelDigests(kernel: KernelImage, initrd: { address: number; bytes: number }): readonly Buffer[] {
  const { content, checksumOffset, signaturesEntryOffset } = kernel;
  const original = content.subarray(0, SETUP.end);
  const patched = Buffer.from(original);
  patched.writeUInt8(0xb0, SETUP.loader);
  patched.writeUInt8(original.readUInt8(SETUP.loadFlags) | CAN_USE_HEAP, SETUP.loadFlags);
  patched.writeUInt32LE(initrd.address, SETUP.initrdAddress);
  patched.writeUInt32LE(initrd.bytes, SETUP.initrdBytes);
  patched.writeUInt16LE(0xfe00, SETUP.heapEnd);
  patched.writeUInt32LE(0x20000, SETUP.commandLineAddress);
  return [original, patched].map((header) =>
    sha384(
      header.subarray(0, checksumOffset),
      header.subarray(checksumOffset + 4, signaturesEntryOffset),
      header.subarray(signaturesEntryOffset + 8),
      content.subarray(SETUP.end),
    ),
  );
}
