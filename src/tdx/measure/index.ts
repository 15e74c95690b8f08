/**
 * Calculates the registers of a guest from the files that QEMU boots it with.
 *
 * An image must contain, and measure, the kernel that `guestKernel` returns instead of the original.
 *
 * `measureBoot` rejects:
 * - Firmware that does not measure the kernel, such as Debian 12's, or that is not based on edk2.
 * - A kernel whose EFI stub does not know the RTMRs, as before Linux 6.9.
 * - A kernel that would use a TPM, with firmware that offers one. The stub prefers a TPM, so a host could attach one to
 *   keep the initrd out of RTMR2. `guestKernel` patches the stub so that it finds none.
 */
export { type BootFiles, guestKernel, measureBoot } from "./measure-boot.ts";
