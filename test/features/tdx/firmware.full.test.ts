/** Debian's real firmware and kernel. */
import { deepEqual, throws } from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { guestKernel, measureBoot } from "../../../src/tdx/measure/index.ts";
import { debianFiles } from "./debian.ts";

/** `OVMF.fd` of ovmf 2025.02-8+deb13u1. td-shim calculated the first MRTD, and td-report-web the second. */
const KNOWN = {
  sha256: "14954040cc754ade0c625ac3470ea46d4c14318b5b1396de4ef77090203d76db",
  mrTd: [
    "bdc6fb145880f06f30c8b346b8dce2a99d9351b56892df22f80fcf6574caa9f9c31df8e8576d53b4d0cd1c3f28910e11",
    "456f07902150d008bb913c3e1e84e9297f735a6c83cd2a957a1f0a8bbedb06df188e3837ae48d32c73d473d097dc0db2",
  ],
};

const debian = debianFiles();
const files = {
  firmware: readFileSync(debian.firmware),
  kernel: readFileSync(debian.kernel),
  initrd: Buffer.of(0),
  commandLine: "",
  memoryMiB: 4_096,
};

test("Debian's firmware supports a TPM, so Debian's kernel is rejected as it is", () => {
  throws(() => measureBoot(files), /into a TPM that the host attaches/);
});

if (createHash("sha256").update(files.firmware).digest("hex") === KNOWN.sha256) {
  test("Debian's firmware has the known MRTDs", () => {
    deepEqual(measureBoot({ ...files, kernel: guestKernel(files) }).mrTd, KNOWN.mrTd);
  });
} else console.log("left out: the known MRTDs, because the mirror's ovmf is not 2025.02-8+deb13u1");
