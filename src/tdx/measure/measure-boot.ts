import { badOption } from "../../env/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { measuringDrivers } from "./detect-firmware-drivers.ts";
import { type FirmwareSection, mrTdOf, parseFirmware } from "./firmware.ts";
import {
  initrdAddress,
  type KernelImage,
  kernelDigests,
  measuresInitrd,
  parseKernel,
  prefersTpm,
  withoutTpm,
} from "./kernel.ts";
import { commandLineDigests, extendedRegister, firmwareEvents, sha384 } from "./measured-boot-events.ts";

/** What QEMU's q35 machine gets as `-bios`, `-kernel`, `-initrd`, `-append` and `-m`. */
export interface BootFiles {
  readonly firmware: Uint8Array;
  /** From `guestKernel`. */
  readonly kernel: Uint8Array;
  readonly initrd: Uint8Array;
  readonly commandLine: string;
  readonly memoryMiB: number;
}

const FIRMWARE_FIX = "Use a single-file OVMF from edk2 2024.08 or newer, such as /usr/share/ovmf/OVMF.fd of Debian 13";
/** The GUID and the name of the UEFI variable `PK`. Firmware that stores it enforces Secure Boot. */
const PLATFORM_KEY = Buffer.from("61dfe48bca93d211aa0d00e098032b8c50004b000000", "hex");
const KERNEL_FIX = "Use the vmlinuz of Linux 6.9 or newer for x86-64, built with CONFIG_EFI_STUB";

/**
 * Returns every value that these files can give to a register, because hosts and firmware versions differ in how they
 * measure.
 *
 * A guest can extend its own RTMRs. If one stage of the boot did not measure the next, a host could replace that stage
 * with code that adds the expected digests itself, so such files are rejected.
 *
 * @throws `bad-option`
 */
export function measureBoot(files: BootFiles): Readonly<Record<"mrTd" | "rtMr1" | "rtMr2", readonly string[]>> {
  const { initrd, commandLine, memoryMiB } = files;
  const { sections, offersTpm } = checked("firmware", FIRMWARE_FIX, () => measuringFirmware(files.firmware));
  const kernel = checked("kernel", KERNEL_FIX, () => measuringKernel(files.kernel));
  if (offersTpm && prefersTpm(kernel)) {
    const risk =
      "would measure the initrd into a TPM that the host attaches instead of RTMR2, so a host could boot any other";
    throw badOption("kernel", `${risk}. Use a firmware without TPM support, such as OVMF's IntelTdxX64 build`);
  }
  checkCommandLine(commandLine, kernel);
  if (initrd.length === 0) throw badOption("initrd", "must not be empty, because the kernel would not measure it");
  const address = initrdAddress(kernel, initrd.length, memoryMiB);
  if (!Number.isSafeInteger(memoryMiB) || address < 0) {
    const needed = `a whole number, and leave room below 4 GiB for an initrd of ${initrd.length} bytes`;
    throw badOption("memoryMiB", `must be ${needed}, got ${memoryMiB}`);
  }
  const initrdDigest = sha384(initrd);
  return {
    mrTd: [...new Set([mrTdOf(sections, "page"), mrTdOf(sections, "section")])],
    rtMr1: kernelDigests(kernel, { address, bytes: initrd.length }).flatMap((digest) =>
      [true, false].map((hasSeparator) => extendedRegister([digest, ...firmwareEvents(hasSeparator)])),
    ),
    rtMr2: commandLineDigests(commandLine).map((digest) => extendedRegister([digest, initrdDigest])),
  };
}

/**
 * Returns the kernel to boot with this firmware. If the firmware supports a TPM, as Debian's does, that is a copy that
 * ignores TPMs, because the host could otherwise attach one to keep the initrd out of RTMR2. The copy's Secure Boot
 * signature is invalid.
 *
 * @throws `bad-option`
 */
export function guestKernel({ firmware, kernel }: Pick<BootFiles, "firmware" | "kernel">): Uint8Array {
  return checked("firmware", FIRMWARE_FIX, () => measuringFirmware(firmware)).offersTpm ? withoutTpm(kernel) : kernel;
}

function checked<T>(option: string, fix: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof DecodeError ? badOption(option, `cannot be used for TDX: ${error.message}. ${fix}`) : error;
  }
}

function measuringFirmware(file: Uint8Array): { sections: readonly FirmwareSection[]; offersTpm: boolean } {
  const sections = parseFirmware(file);
  const drivers = measuringDrivers(sections);
  if (!drivers.rtmr)
    throw new DecodeError("it does not measure the kernel (it has no TdTcg2Dxe), so a host could boot any other");
  if (Buffer.from(file.buffer, file.byteOffset, file.length).includes(PLATFORM_KEY))
    throw new DecodeError("it enforces Secure Boot, so it would not start this kernel");
  return { sections, offersTpm: drivers.tpm };
}

function measuringKernel(file: Uint8Array): KernelImage {
  const kernel = parseKernel(file);
  if (!measuresInitrd(kernel))
    throw new DecodeError("it does not measure its initrd into RTMR2, so a host could boot any other");
  return kernel;
}

/**
 * `initrd=` and `noinitrd` change what the stub loads and measures, and QEMU writes `vga=` into the kernel's header.
 */
function checkCommandLine(commandLine: string, kernel: KernelImage): void {
  const got = JSON.stringify(commandLine);
  if (/[^ -~]|initrd=|noinitrd|vga=/.test(commandLine))
    throw badOption("commandLine", `must be printable ASCII without initrd=, noinitrd and vga=, got ${got}`);
  // The stub cuts off a longer line after measuring all of it.
  const lengthMax = kernel.commandLineBytesMax - " initrd=initrd".length;
  if (commandLine.length > lengthMax)
    throw badOption("commandLine", `must have at most ${lengthMax} characters, got ${commandLine.length}`);
}
