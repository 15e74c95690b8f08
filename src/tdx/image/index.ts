/**
 * Packs a Node.js service as a TDX guest: an initrd whose bytes depend only on the contents of the input files, and a script that launches it.
 *
 * `build-image.ts` collects the service (`folder-copier.ts`), Node.js (`shared-libraries.ts`) and kernel modules (`kernel-modules.ts`) in a `GuestTree`, adds
 * the scripts that run in the guest (`guest-scripts.ts`), and writes the tree as a cpio archive.
 */
export { buildImage } from "./build-image.ts";
export type { ImageOptions } from "./image-options.ts";
