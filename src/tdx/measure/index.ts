/**
 * Calculates the registers of a guest from the files that QEMU boots it with. docs/internals/tdx.md explains each value.
 *
 * An image must contain, and measure, the kernel that `guestKernel` returns instead of the original.
 */
export { type BootFiles, guestKernel, measureBoot } from "./measure-boot.ts";
