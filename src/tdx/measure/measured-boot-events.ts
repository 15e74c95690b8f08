/** The events that OVMF and Linux's EFI stub measure, and how a register takes them in. */
import { createHash } from "node:crypto";

export function sha384(...parts: readonly (Uint8Array | string)[]): Buffer {
  const hash = createHash("sha384");
  for (const part of parts) hash.update(part);
  return hash.digest();
}

/** The value of an RTMR, in hex, after it was extended with these digests in order. */
export function extendedRegister(digests: readonly Uint8Array[]): string {
  return digests.reduce<Buffer>((value, digest) => sha384(value, digest), Buffer.alloc(48)).toString("hex");
}

/**
 * The firmware's own events in RTMR1, which follow the kernel's digest. Before edk2 2024.11 the separator went to RTMR0
 * instead.
 */
export function firmwareEvents(hasSeparator: boolean): readonly Buffer[] {
  return [
    sha384("Calling EFI Application from Boot Option"),
    ...(hasSeparator ? [sha384(new Uint8Array(4))] : []),
    sha384("Exit Boot Services Invocation"),
    sha384("Exit Boot Services Returned with Success"),
  ];
}

/**
 * The stub measures the command line as the firmware passes it: in UTF-16, and with the initrd's name last or, from
 * edk2 2025.08, first.
 */
export function commandLineDigests(commandLine: string): readonly Buffer[] {
  const lines = [`${commandLine} initrd=initrd`, `initrd=initrd ${commandLine}`];
  return lines.map((line) => sha384(Buffer.from(`${line}\0`, "utf16le")));
}
