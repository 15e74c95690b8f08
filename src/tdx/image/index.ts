/**
 * Packs a Node.js service as a TDX guest: an initrd whose bytes depend only on the contents of the input files, and a
 * script that launches it.
 *
 * `build-image.ts` collects the service (`folder-copier.ts`), Node.js (`shared-libraries.ts`) and kernel modules
 * (`kernel-modules.ts`) in a `GuestTree`, adds the scripts that run in the guest (`guest-scripts.ts`), and writes the
 * tree as a cpio archive.
 *
 * The host controls everything that is not measured, so the guest runs nothing that comes from it:
 *
 * - `hostEnv` passes only the variables that the image names, and no shell interprets their values. The service must
 *   treat them as untrusted.
 * - DHCP supplies only addresses.
 * - The console is output only, and the kernel cannot fall back to a shell. If the kernel does not start, the firmware
 *   still tries its other boot options, such as PXE.
 * - The clock, DNS and the ACPI tables remain the host's. The kernel runs code from those tables, and only RTMR0 covers
 *   them, which is not calculated.
 */
export { buildImage } from "./build-image.ts";
export type { ImageOptions } from "./image-options.ts";
