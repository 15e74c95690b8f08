/**
 * Finds out which of edk2's measuring drivers a firmware contains. OVMF keeps its drivers in a volume that is
 * compressed with LZMA.
 */
import { DecodeError } from "../../wire/index.ts";
import { guidBytes, offsetsOf, partOf } from "./binary-helpers.ts";
import type { FirmwareSection } from "./firmware.ts";
import { decompressLzma } from "./lzma.ts";

const LZMA_SECTION = guidBytes("ee4e5898-3914-4259-9d6e-dc7bd79403cf");
const TD_TCG2_DXE = guidBytes("f062221e-c607-44c2-b0b4-c3886331d351");
const TCG2_DXE = guidBytes("fdff263d-5f68-4591-87ba-b768f445a9af");
const GUID_DEFINED_SECTION = 0x02;
const DRIVER_FILE = 0x07;
/** OVMF unpacks to 16 MiB. */
const UNPACKED_BYTES_MAX = 64 * 2 ** 20;

export interface MeasuringDrivers {
  /** Measures what it boots into the RTMRs. */
  readonly rtmr: boolean;
  /** Offers the kernel a TPM, if the host attaches one. */
  readonly tpm: boolean;
}

/**
 * Searches only what MRTD covers, because the host can replace the rest.
 *
 * @throws DecodeError
 */
export function measuringDrivers(
  sections: readonly FirmwareSection[],
  unpackedBytesMax: number = UNPACKED_BYTES_MAX,
): MeasuringDrivers {
  const code = sections.flatMap(({ measured }) => (measured === undefined ? [] : [measured]));
  const volumes = [...code];
  let bytesLeft = unpackedBytesMax;
  for (const stream of code.flatMap(lzmaStreams)) {
    const volume = decompressLzma(stream, bytesLeft);
    bytesLeft -= volume.length;
    volumes.push(volume);
  }
  // A file's header has its name, two bytes of checksums, and its type.
  const has = (name: Buffer): boolean =>
    volumes.some((volume) => offsetsOf(name, volume).some((at) => volume[at + 18] === DRIVER_FILE));
  return { rtmr: has(TD_TCG2_DXE), tpm: has(TCG2_DXE) };
}

/**
 * A section has a size of 3 bytes and a type before its GUID, and the offset of its data after it. The decompressor's
 * code has the GUID too.
 */
function lzmaStreams(code: Buffer): readonly Buffer[] {
  const offsets = offsetsOf(LZMA_SECTION, code).filter((at) => at >= 4 && code[at - 1] === GUID_DEFINED_SECTION);
  if (offsets.length > 16) throw new DecodeError(`it has ${offsets.length} compressed volumes`);
  return offsets.map((at) => {
    const header = partOf(code, at - 4, 24, "a compressed volume");
    const dataOffset = header.readUInt16LE(20);
    return partOf(code, at - 4 + dataOffset, header.readUIntLE(0, 3) - dataOffset, "a compressed volume");
  });
}
