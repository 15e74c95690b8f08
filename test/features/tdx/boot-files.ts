/** Tiny files that `measureBoot` accepts. They do not boot. */
import { guidBytes } from "../../../src/tdx/measure/binary-helpers.ts";

export const RTMR_DRIVER = "f062221e-c607-44c2-b0b4-c3886331d351";
export const TPM_DRIVER = "fdff263d-5f68-4591-87ba-b768f445a9af";

/** The start of a driver's file in a firmware volume. */
export function driverHeader(name: string): Buffer {
  return Buffer.concat([guidBytes(name), Buffer.of(0, 0, 7)]);
}

/** Wraps `.lzma` data as a section of a firmware volume. */
export function compressedSection(stream: Uint8Array): Buffer {
  const header = Buffer.concat([Buffer.of(0, 0, 0, 2), guidBytes("ee4e5898-3914-4259-9d6e-dc7bd79403cf"), words(24)]);
  header.writeUIntLE(header.length + stream.length, 0, 3);
  return Buffer.concat([header, stream]);
}

/** `TDVF_AT` is the offset of the metadata. Its entries follow 16 bytes later: two pages of code, one of variables, and two of scratch memory. */
export const TDVF_AT = 0x2e00;

export function tinyFirmware(code: Uint8Array = driverHeader(RTMR_DRIVER)): Buffer {
  const file = Buffer.alloc(0x3000);
  file.set(code, 0x1000);
  const metadata = [
    Buffer.from("TDVF"),
    words(16 + 3 * 32, 1, 3),
    words(0x1000, 0x2000, 0xffff_e000, 0, 0x2000, 0, 0, 1),
    words(0, 0x1000, 0xffff_d000, 0, 0x1000, 0, 1, 0),
    words(0, 0, 0x80_0000, 0, 0x2000, 0, 3, 0),
  ];
  file.set(Buffer.concat(metadata), TDVF_AT);
  const table = Buffer.concat([
    ...[words(file.length - TDVF_AT), Buffer.of(22, 0), guidBytes("e47a6535-984a-4798-865e-4685a7bf8ec2")],
    ...[words(0), Buffer.of(22, 0), guidBytes("00000000-0000-0000-0000-000000000001")],
    ...[Buffer.of(62, 0), guidBytes("96b582de-1fb2-45f7-baea-a366c55a082d")],
  ]);
  file.set(table, file.length - 32 - table.length);
  return file;
}

/** A bzImage with its PE header at 0x40, sections at 0x400 and 0x600, and 16 bytes of signature at 0x1000. */
export function tinyKernel(): Buffer {
  const file = Buffer.alloc(0x1010);
  file.write("MZ");
  file.set(words(0x40, 0x4550, 0x2_8664), 0x3c);
  file.set(words(160, 0x20b), 0x54);
  file.set(words(0x400), 0x94);
  file.set(words(6), 0xc4);
  file.set(words(0x1000, 16), 0xe8);
  file.set(words(0x200, 0x400), 0x108);
  file.set(words(0x800, 0x600), 0x130);
  file.write("HdrS\x0f\x02", 0x202, "latin1");
  file[0x211] = 1;
  file.set(words(0x7fff_ffff, 0, 0x7f_0000, 2_047), 0x22c);
  file.set(guidBytes("96751a3d-72f4-41a6-a794-ed5d0e67ae6b"), 0x600);
  file.write("Linux initrd\0LOADED_IMAGE::LoadOptions", 0x610);
  file.set(guidBytes("607f766c-7455-42be-930b-e4d76db2720f"), 0x640);
  return file;
}

function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [index, value] of values.entries()) bytes.writeUInt32LE(value, 4 * index);
  return bytes;
}

/** Made by liblzma from 1,577 bytes that contain the RTMR driver's header, with lc/lp/pb of 3/0/2 and 1/2/0. */
export const LZMA_STREAMS: readonly Buffer[] = [
  "XQAAgAApBgAAAAAAAAAYDoPO6M7xP8pGPD30355UIg7suJ0+vAg8i6AhAiQt/CRmyF3uGotnfa5JGd97sG+s6TRXG4xYG07x3gO7/enRZjHyH6Rzr38tiVr05jAajLJXo1KOpVqJMVi2yRyv6cGdvjM49MCI/F4fcmjCiEBsMU+7tq4R6c6LRdI5raYuYyxlPzzR5k/yu5QG1VhlqTHTPU0fwCUcCkRMOPZoatASYQB03nQS4TOt10jSW4Hm8sjLveLjaWHyLcCfguEl4/NkB5QJ3PHhfymc2/9wKRj5u2Cwd7AmYPdEEqkp85mk5hGX0eIL7q8M9WDtjajGQHKrgfvYVavBFrP8hLHHl0zCwVD7nkj5LfcT1GjD3XICjrysZC042KXk/umuyg==",
  "EwAAgAApBgAAAAAAAAAYDvgWcscAFFuEH4TdeIcrNx0MmtJk1R6deoq9yOoHcaeq9N5AbFzXblj2/zd3RpOgRqjYgwhDUq2OAZeU9b9RFnXf81Zy/ZxtgK9ERpLzR7ui4fVdeTaTLiCW8sUrsfKRE+I30SXEOXCiM6BjCUw7E9VxxJ2VbsB8nxwQmu6Wqgrh3XIJRpGw8MEo5ifFlFPgvUL5fKWVKu9gudgcz/PA1e7UFG3MykKxSS6HyTCe9BFrs3x1FC7n97sFL0GucBgSNgHnG9H4JkbeN3b+w3G3dW8qTkXuah0Ep/O7dGpEudYqusXooc196329GBvt90c8wK/zegW69C2Fp8Gs9hwOVW7DkVsNZiLCgD5ew7TlPyBGeA4z8WxBWkeVHcoxSVsJTFzxLzRwMpHVhoWr5nwe/vRMyMc=",
].map((text) => Buffer.from(text, "base64"));
