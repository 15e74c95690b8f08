import { measuringDrivers } from "../../../src/tdx/measure/detect-firmware-drivers.ts";
import { parseFirmware } from "../../../src/tdx/measure/firmware.ts";
import { initrdAddress, kernelDigests, parseKernel } from "../../../src/tdx/measure/kernel.ts";
import { compressedSection, LZMA_STREAMS, TDVF_AT, tinyFirmware, tinyKernel } from "../../features/tdx/boot-files.ts";
import type { FuzzTarget } from "./target.ts";

const FIRMWARE = tinyFirmware();
const KERNEL = tinyKernel();
const KERNEL_HEADER_BYTES = 0x240;

/** The files of a TDX guest. Only the parts that are parsed are mutated, because most mutations would miss them otherwise. */
export const bootTargets: readonly FuzzTarget[] = [
  {
    name: "tdx-firmware",
    make: () => FIRMWARE.subarray(TDVF_AT),
    decode: (bytes) => parseFirmware(Buffer.concat([FIRMWARE.subarray(0, TDVF_AT), bytes])),
  },
  {
    name: "tdx-firmware-volume",
    make: (chance) => compressedSection(chance.pick(LZMA_STREAMS)),
    decode: (bytes) => measuringDrivers([{ address: 0, bytes: bytes.length, measured: Buffer.from(bytes) }], 2 ** 16),
  },
  {
    name: "tdx-kernel",
    make: () => KERNEL.subarray(0, KERNEL_HEADER_BYTES),
    decode: (bytes) => {
      const kernel = parseKernel(Buffer.concat([bytes, KERNEL.subarray(KERNEL_HEADER_BYTES)]));
      return kernelDigests(kernel, { address: Math.max(0, initrdAddress(kernel, 1, 4_096)), bytes: 1 });
    },
  },
];
