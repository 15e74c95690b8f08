/**
 * Boots Debian's firmware and kernel under QEMU's software emulation. With a TPM they log the same digests that they would extend the RTMRs with,
 * only into other registers: PCR 4 and 5 for RTMR1, and PCR 9 for RTMR2.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { guestKernel, measureBoot } from "../../../src/tdx/measure/index.ts";
import { extendedRegister, firmwareEvents, sha384 } from "../../../src/tdx/measure/measured-boot-events.ts";
import { findQemu, findSwtpm } from "../../system/tools/programs.ts";
import { tinyFirmware } from "./boot-files.ts";
import { debianFiles } from "./debian.ts";
import { EVENT_TYPE, parseEventLog } from "./event-log.ts";

const INIT = `#!/busybox sh
/busybox mount -t sysfs none /sys
/busybox mount -t securityfs none /sys/kernel/security
echo "<log>$(/busybox base64 /sys/kernel/security/tpm0/binary_bios_measurements)</log>"
for n in 4 9; do echo "<pcr$n>$(/busybox cat /sys/class/tpm/tpm0/pcr-sha384/$n)</pcr$n>"; done
/busybox poweroff -f
`;
const commandLine = "console=ttyS0 loglevel=0 panic=-1";

const debian = debianFiles();
const folder = mkdtempSync(join(tmpdir(), "mosaik-boot-"));
after(() => rmSync(folder, { recursive: true, force: true }));
const firmware = readFileSync(debian.firmware);
const original = readFileSync(debian.kernel);
const kernel = guestKernel({ firmware, kernel: original });
const initrd = packInitrd();

function packInitrd(): Buffer {
  const cwd = join(folder, "root");
  mkdirSync(join(cwd, "sys"), { recursive: true });
  copyFileSync(debian.busybox, join(cwd, "busybox"));
  writeFileSync(join(cwd, "init"), INIT, { mode: 0o755 });
  return execFileSync(debian.busybox, ["cpio", "-o", "-H", "newc"], {
    cwd,
    input: "busybox\ninit\nsys\n",
    maxBuffer: 2 ** 24,
  });
}

interface TpmState {
  /** Empty if the kernel ignores the TPM, because its stub then does not fetch the log either. */
  readonly log: Buffer;
  readonly pcr4: Buffer;
  readonly pcr9: Buffer;
}

async function boot(image: Uint8Array, memoryMiB: number, ...more: string[]): Promise<TpmState> {
  const cwd = mkdtempSync(join(folder, "guest-"));
  writeFileSync(join(cwd, "kernel"), image);
  writeFileSync(join(cwd, "initrd"), initrd);
  const socket = join(cwd, "tpm");
  const tpmArgs = ["socket", "--tpm2", "--tpmstate", `dir=${cwd}`, "--ctrl", `type=unixio,path=${socket}`];
  const tpm = spawn(findSwtpm().path, tpmArgs, { stdio: "ignore" });
  const exited = once(tpm, "exit");
  try {
    for (let left = 200; left > 0 && !existsSync(socket); left--) await sleep(50);
    const args = [
      ..."-machine q35 -accel tcg -nodefaults -nic none -display none -serial stdio -no-reboot".split(" "),
      ..."-chardev socket,id=tpm,path=tpm -tpmdev emulator,id=tpm,chardev=tpm -device tpm-tis,tpmdev=tpm".split(" "),
      ...["-m", String(memoryMiB), "-bios", debian.firmware, "-kernel", "kernel", "-initrd", "initrd"],
      ...["-append", commandLine, ...more],
    ];
    const { stdout } = await promisify(execFile)(findQemu().path, args, { cwd, timeout: 240_000 });
    const printed = (tag: string, encoding: BufferEncoding): Buffer => {
      const text = new RegExp(`<${tag}>([^<]*)</${tag}>`).exec(stdout)?.[1];
      ok(text !== undefined, `the guest printed no ${tag}:\n${stdout}`);
      return Buffer.from(text, encoding);
    };
    return { log: printed("log", "base64"), pcr4: printed("pcr4", "hex"), pcr9: printed("pcr9", "hex") };
  } finally {
    tpm.kill();
    await exited;
  }
}

/** RTMR1 is PCR 4 and the two last events, which a TPM gets in PCR 5. The first test checks those against the log. */
function rtMr1Of({ pcr4 }: TpmState): string {
  return firmwareEvents(true)
    .slice(-2)
    .reduce((value, digest) => sha384(value, digest), pcr4)
    .toString("hex");
}

test("the event log has the calculated digests, and shows that the original kernel measures into a host's TPM", async () => {
  const state = await boot(original, 512);
  const events = parseEventLog(state.log);
  // A TPM gets a separator in each PCR, where a TDX guest gets one for all of RTMR1.
  const ofRtMr1 = events.filter(
    ({ register, type }) => register === 4 || (register === 5 && type !== EVENT_TYPE.separator),
  );
  const ofRtMr2 = events.filter(({ register }) => register === 9);
  const files = { initrd, commandLine, memoryMiB: 512 };
  // The original kernel is accepted only with a firmware that has no TPM driver.
  const { rtMr1, rtMr2 } = measureBoot({ firmware: tinyFirmware(), kernel: original, ...files });
  ok(rtMr1.includes(extendedRegister(ofRtMr1.map((event) => event.sha384))));
  ok(rtMr2.includes(extendedRegister(ofRtMr2.map((event) => event.sha384))));
  ok(rtMr2.includes(state.pcr9.toString("hex")));
  ok(!measureBoot({ firmware, kernel, ...files }).rtMr1.includes(rtMr1Of(state)));
});

for (const memoryMiB of [2_815, 2_816]) {
  test(`with ${memoryMiB} MiB, the guest's kernel is measured as calculated, and ignores the TPM`, async () => {
    const state = await boot(kernel, memoryMiB);
    ok(measureBoot({ firmware, kernel, initrd, commandLine, memoryMiB }).rtMr1.includes(rtMr1Of(state)));
    deepEqual(state.pcr9, Buffer.alloc(48));
  });
}

test("a kernel whose header QEMU does not patch is measured as calculated", async () => {
  // QEMU 10 passes the unchanged file under this name by itself, and the firmware prefers it.
  const isOld = Number.parseInt(findQemu().version, 10) < 10;
  const state = await boot(kernel, 512, ...(isOld ? ["-fw_cfg", "name=etc/boot/kernel,file=kernel"] : []));
  equal(measureBoot({ firmware, kernel, initrd, commandLine, memoryMiB: 512 }).rtMr1[0], rtMr1Of(state));
});
