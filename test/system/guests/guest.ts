// A QEMU guest under software emulation, with one processor. main.ts provides its network, and ends it however a part ends.
import { equal, ok } from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { type Ended, endOf, kill } from "../../support/children.ts";
import { eventually } from "../namespaces/eventually.ts";
import { GUEST_ADDRESS, kernel, systemImage } from "./images.ts";

/** Real time, which emulation and a busy host stretch. Only a hang reaches it. */
export const PATIENCE_MS = 600_000;

const MACHINE = `-accel tcg,tb-size=1024 -smp 1 -cpu Westmere -nodefaults -display none -device virtio-rng-pci
  -netdev tap,id=lan,ifname=tap0,script=no,downscript=no -device virtio-net-pci,netdev=lan,romfile=`.split(/\s+/);
/** Turns off what is slow under emulation, and the warnings about being slow. */
const KERNEL_ARGUMENTS =
  `console=ttyS0 quiet mitigations=off nokaslr tsc=reliable no_timer_check cryptomgr.notests nosoftlockup
  init_on_alloc=0 net.ifnames=0 rcupdate.rcu_cpu_stall_suppress=1 audit=0`.split(/\s+/);
const SSH_OPTIONS =
  `IdentitiesOnly=yes IdentityAgent=none UserKnownHostsFile=/dev/null StrictHostKeyChecking=no LogLevel=ERROR
  KexAlgorithms=curve25519-sha256 ConnectTimeout=90 ControlMaster=auto ControlPersist=yes`.split(/\s+/);

/** Boots the kernel on the disks that `args` name. The child's stdin and stdout are pipes. */
export async function startQemu(
  args: readonly string[],
  kernelArguments: readonly string[] = [],
): Promise<ChildProcess> {
  const linux = await kernel();
  const append = [...KERNEL_ARGUMENTS, ...kernelArguments].join(" ");
  const boot = ["-kernel", join(linux, "vmlinuz"), "-initrd", join(linux, "initrd"), "-append", append];
  return spawn("qemu-system-x86_64", [...MACHINE, ...boot, ...args], { stdio: ["pipe", "pipe", "inherit"] });
}

export interface GuestOptions {
  /** The guest's clock counts instructions while it is busy, so that the shipped timeouts hold however slow the host is. */
  readonly countsInstructions: boolean;
  readonly memoryMiB?: number;
}

/** Debian with systemd, on a disk that starts as a copy of the cached image. */
export class Guest {
  readonly #qemu: ChildProcess;
  readonly #ssh: readonly string[];

  private constructor(qemu: ChildProcess, ssh: readonly string[]) {
    this.#qemu = qemu;
    this.#ssh = ssh;
  }

  /** @param folder - its `kit/` becomes the guest's read-only `/kit`. The disks and `console.log` are written next to that */
  static async start(folder: string, { countsInstructions, memoryMiB = 4096 }: GuestOptions): Promise<Guest> {
    const image = await systemImage();
    const [disk, kit] = [join(folder, "root.qcow2"), join(folder, "kit.img")];
    execFileSync("qemu-img", ["create", "-q", "-f", "qcow2", "-F", "raw", "-b", join(image, "root.img"), disk]);
    execFileSync("mke2fs", ["-q", "-t", "ext4", "-O", "^has_journal", "-d", join(folder, "kit"), kit, "4G"]);
    const qemu = await startQemu([
      ...["-m", `${memoryMiB}`, "-serial", `file:${join(folder, "console.log")}`],
      ...["-drive", `file=${disk},if=virtio,cache=unsafe`, "-drive", `file=${kit},if=virtio,format=raw,readonly=on`],
      ...(countsInstructions ? ["-icount", "shift=0,sleep=on"] : []),
    ]);
    const options = [...SSH_OPTIONS, `ControlPath=${join(folder, "ssh.sock")}`].flatMap((option) => ["-o", option]);
    const guest = new Guest(qemu, ["-F", "/dev/null", "-i", join(image, "key"), ...options, `root@${GUEST_ADDRESS}`]);
    await guest.until("true");
    return guest;
  }

  /** Runs a Bash script as root, which ends at the first command that fails. */
  try(script: string): Promise<Ended> {
    ok(this.#qemu.exitCode === null && this.#qemu.signalCode === null, "the guest has stopped");
    const command = `bash -e -o pipefail -c '${script.replaceAll("'", "'\\''")}'`;
    return endOf(spawn("ssh", [...this.#ssh, command], { stdio: ["ignore", "pipe", "pipe"], timeout: PATIENCE_MS }));
  }

  /** Like `try`, but returns the trimmed output. @throws if the script fails */
  async run(script: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.try(script);
    equal(exitCode, 0, `${script}\nended with ${exitCode}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Repeats a script until it succeeds. It pauses in between, because the attempts take the guest's only processor. */
  until(script: string, withinMs = PATIENCE_MS): Promise<string> {
    return eventually(() => this.run(script), withinMs, 2_000);
  }

  async reboot(): Promise<void> {
    const boot = await this.run("cat /proc/sys/kernel/random/boot_id");
    await this.try("systemctl reboot");
    await eventually(
      async () => {
        // The old connection would never learn that its peer is gone.
        await once(spawn("ssh", ["-O", "exit", ...this.#ssh], { stdio: "ignore" }), "exit");
        await this.run(`! grep -q ${boot} /proc/sys/kernel/random/boot_id`);
      },
      PATIENCE_MS,
      2_000,
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return kill(this.#qemu);
  }
}
