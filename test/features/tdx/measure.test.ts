import { deepEqual, equal, notDeepEqual, ok, throws } from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { type BootFiles, guestKernel, measureBoot } from "../../../src/tdx/measure/index.ts";
import { decompressLzma } from "../../../src/tdx/measure/lzma.ts";
import {
  compressedSection,
  driverHeader,
  LZMA_STREAMS,
  RTMR_DRIVER,
  TDVF_AT,
  TPM_DRIVER,
  tinyFirmware,
  tinyKernel,
} from "./boot-files.ts";

const FILES: BootFiles = {
  firmware: tinyFirmware(),
  kernel: tinyKernel(),
  initrd: Buffer.from("initrd"),
  commandLine: "quiet",
  memoryMiB: 4_096,
};
const measure = (changes: Partial<BootFiles> = {}) => measureBoot({ ...FILES, ...changes });
const STREAM = LZMA_STREAMS[0] as Buffer;

/** A copy with a 32-bit field replaced. */
function changed(file: Uint8Array, offset: number, value: number): Buffer {
  const copy = Buffer.from(file);
  copy.writeUInt32LE(value, offset);
  return copy;
}

function rejected(option: keyof BootFiles, value: unknown, message: RegExp): void {
  throws(() => measure({ [option]: value }), { code: "bad-option", details: { option }, message });
}

test("the rule lists both MRTDs, four RTMR1s and two RTMR2s", () => {
  // dstack-mr gives the third RTMR1 and the first RTMR2. The others pin what the tests with Debian's files confirm.
  deepEqual(measure(), {
    mrTd: [
      "1b86d485bc91c194ca84954f2fe2b6f596e04316a238f1d9d4e534f8c12a2eab8b370ca516fbe5980bdd5ba9b52972e5",
      "b8417f6aa360ba292245019b7bf4b26ac1c2c3d8a22b766ed843b6b37555185a19eef22117656595d53e90b44dcf3264",
    ],
    rtMr1: [
      "d9c0ad40da4935a8d2f96b93a0be207ae307cbf3e262c519d79a65b36e814a2625f66153be6bc232f3f047655b9df406",
      "04fa0ef1af2835dbbd13a809a579294a1b1d4211650d08b05cf32826540ddd62e7f1217ecba783a1355dd7ca1d2e7f82",
      "e03791b1265031455128433a1b9f8406220e880629c2e5c881177af3180a3c2aabe398394f035e8eca87e34ce67046c4",
      "c7d77e694391afa17bf92a1db5bd26b428dc628f00fbf445a28b927d6c573ba5d1fd1c97016525171fdd804028e94d56",
    ],
    rtMr2: [
      "bef5355395bde66256accbcc916f56ba08794dfb47f038f1064369d14bb934398048b82ed2d3cb7f92b02f4a20272ccc",
      "b132cd0dced29ebe0032ba65f0cf76cc53f4d3a10ace80bcb7b1b2138aa0456f6fd49ed6c5d199d67080f6c7709e25bb",
    ],
  });
});

test("RTMR1 depends on the memory size below 2,816 MiB, as dstack-mr calculates it", () => {
  deepEqual(
    [512, 2_815, 2_816].map((memoryMiB) => measure({ memoryMiB }).rtMr1[2]?.slice(0, 16)),
    ["adbe9bc454b625f9", "95b68158fd793f40", "e03791b126503145"],
  );
});

test("a change to a file replaces every value of its register, and no other", () => {
  const cases: readonly [Partial<BootFiles>, string?][] = [
    [{ firmware: changed(FILES.firmware, 0x2000, 1) }, "mrTd"],
    [{ kernel: changed(FILES.kernel, 0x300, 1) }, "rtMr1"],
    [{ kernel: changed(FILES.kernel, 0x500, 1) }, "rtMr1"],
    [{ kernel: changed(FILES.kernel, 0xffc, 1) }, "rtMr1"],
    [{ initrd: Buffer.from("initrD") }, "rtMr2"],
    [{ commandLine: "quiet " }, "rtMr2"],
    // The firmware's variables go into RTMR0. The kernel's checksum and signature are not hashed.
    [{ firmware: changed(FILES.firmware, 0, 1) }],
    [{ kernel: changed(changed(FILES.kernel, 0x98, 1), 0x1000, 1) }],
  ];
  const before = measure();
  for (const [changes, affected] of cases) {
    const after = measure(changes);
    for (const name of ["mrTd", "rtMr1", "rtMr2"] as const) {
      const kept = after[name].filter((value) => before[name].includes(value));
      deepEqual(kept, name === affected ? [] : before[name]);
    }
  }
});

test("files may be views into a larger buffer, and are not changed", () => {
  const view = (file: Uint8Array) => Uint8Array.from([0, ...file, 0]).subarray(1, -1);
  const [firmware, kernel] = [view(FILES.firmware), view(FILES.kernel)];
  deepEqual(measure({ firmware, kernel }), measure());
  ok(tinyFirmware().equals(firmware) && tinyKernel().equals(kernel));
});

test("a firmware that does not measure the kernel is rejected", () => {
  const without = tinyFirmware(new Uint8Array(0));
  const inVariables = Buffer.from(without).fill(driverHeader(RTMR_DRIVER), 0, 19);
  const onlyNamed = tinyFirmware(driverHeader(RTMR_DRIVER).subarray(0, 16));
  for (const firmware of [without, inVariables, onlyNamed])
    rejected("firmware", firmware, /does not measure the kernel/);
});

test("a firmware that enforces Secure Boot is rejected", () => {
  const variable = Buffer.concat([
    Buffer.from("61dfe48bca93d211aa0d00e098032b8c", "hex"),
    Buffer.from("PK\0", "utf16le"),
  ]);
  rejected("firmware", Buffer.from(tinyFirmware()).fill(variable, 0, variable.length), /enforces Secure Boot/);
});

test("the measuring driver is found in a compressed volume", () => {
  for (const stream of LZMA_STREAMS) {
    const hash = createHash("sha256").update(decompressLzma(stream, 1_577)).digest("hex");
    equal(hash, "7f588dd8cc6e45b8ec41cdd107f895c147d493389cef57737699bbcb3168874c");
    equal(measure({ firmware: tinyFirmware(compressedSection(stream)) }).mrTd.length, 2);
  }
});

test("a damaged or oversized firmware is rejected with its reason", () => {
  const field = (section: number, offset: number, value: number) =>
    changed(FILES.firmware, TDVF_AT + 16 + 32 * section + offset, value);
  const cases: readonly [Uint8Array, RegExp][] = [
    [new Uint8Array(0), /no TDX metadata/],
    [FILES.kernel, /no TDX metadata/],
    [changed(FILES.firmware, 0x2fa8, 0), /no TDX metadata/],
    [changed(FILES.firmware, 0x2fbc, 0), /GUID table is damaged/],
    [changed(FILES.firmware, 0x2fa2, 0xffff_ffff), /metadata is outside the file/],
    [changed(FILES.firmware, TDVF_AT + 8, 2), /not TDVF version 1/],
    [changed(FILES.firmware, TDVF_AT + 12, 0xffff_ffff), /invalid number of sections/],
    // As OVMF_CODE.fd, which lacks the variables.
    [FILES.firmware.subarray(0x1000), /section 0 is outside the file.*single-file OVMF/],
    [field(0, 28, 0), /would not cover the code/],
    [field(0, 8, 0x1000), /would not cover its first instruction/],
    [field(0, 4, 0x1000), /4096 bytes in the file, and 8192 in memory/],
    [field(1, 8, 0xffff_e000), /overlap/],
    [field(2, 8, 1), /whole pages/],
    [field(2, 20, 0xffff_ffff), /below 4 GiB/],
    [field(2, 16, 2 ** 31), /sections take \d+ bytes/],
    [field(2, 24, 4), /QEMU does not support/],
    [field(2, 28, 2), /QEMU does not support/],
    [tinyFirmware(compressedSection(changed(STREAM, 5, 2 ** 31))), /would unpack to more than/],
    [tinyFirmware(compressedSection(STREAM.subarray(0, 100))), /LZMA data is truncated/],
    [tinyFirmware(compressedSection(changed(STREAM, 14, 0xffff_fff0))), /LZMA data is damaged/],
  ];
  for (const [firmware, message] of cases) rejected("firmware", firmware, message);
});

test("a kernel that is damaged, or would not be measured or measure its initrd, is rejected with its reason", () => {
  const cases: readonly [number, number, RegExp][] = [
    [0x202, 0, /not a bzImage/],
    [0x206, 0x20b, /older than 2\.12/],
    [0, 0, /no EFI stub/],
    [0x3c, 0xffff_ffff, /PE header is outside/],
    [0x44, 0x2_014c, /not for x86-64/],
    [0x44, 0xffff_8664, /section table is outside/],
    [0xc4, 4, /no entry for signatures/],
    [0xec, 0xffff_ffff, /signature is outside/],
    [0x134, 0x500, /overlap or leave gaps/],
    [0x134, 0x700, /overlap or leave gaps/],
    [0x130, 0xffff_ffff, /truncated/],
    [0x60c, 0, /does not measure its initrd.*Linux 6\.9/],
    [0x610, 0, /does not measure its initrd/],
  ];
  for (const [offset, value, message] of cases) rejected("kernel", changed(FILES.kernel, offset, value), message);
});

test("with a firmware that supports a TPM, only a kernel that ignores the TPM is accepted", () => {
  const firmware = tinyFirmware(Buffer.concat([RTMR_DRIVER, TPM_DRIVER].map(driverHeader)));
  throws(() => measure({ firmware }), { code: "bad-option", message: /into a TPM that the host attaches/ });
  const kernel = guestKernel({ firmware, kernel: FILES.kernel });
  notDeepEqual(measure({ firmware, kernel }).rtMr1, measure().rtMr1);
  deepEqual(FILES.kernel, tinyKernel());
  // Otherwise the kernel keeps its signature.
  equal(guestKernel(FILES), FILES.kernel);
});

test("a command line, initrd or memory size that would be measured differently is rejected", () => {
  for (const line of ["é", "a\nb", "a\0", "initrd=other", "noinitrd", "vga=ask"])
    rejected("commandLine", line, /printable ASCII/);
  measure({ commandLine: "a".repeat(2_033) });
  rejected("commandLine", "a".repeat(2_034), /at most 2033 characters, got 2034/);
  rejected("initrd", new Uint8Array(0), /must not be empty/);
  for (const memoryMiB of [0, -1, 512.5, Number.NaN]) rejected("memoryMiB", memoryMiB, /whole number/);
  throws(() => measure({ initrd: new Uint8Array(2 ** 20), memoryMiB: 1 }), /initrd of 1048576 bytes, got 1/);
});
