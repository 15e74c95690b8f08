import { spawnSync } from "node:child_process";
import { lstatSync } from "node:fs";
import { posix } from "node:path";
import { badOption, LIMITS } from "../../env/index.ts";
import type { InputFiles } from "./input-files.ts";

export interface KernelModule {
  readonly name: string;
  /** Decompressed, so that any BusyBox can load it. */
  readonly bytes: Buffer;
}

/** The modules that the guest needs, each with the kernel option that builds it. */
const REQUIRED: Readonly<Record<string, string>> = {
  tdx_guest: "CONFIG_TDX_GUEST_DRIVER",
  configfs: "CONFIG_CONFIGFS_FS",
  virtio_pci: "CONFIG_VIRTIO_PCI",
  virtio_net: "CONFIG_VIRTIO_NET",
  af_packet: "CONFIG_PACKET",
  qemu_fw_cfg: "CONFIG_FW_CFG_SYSFS",
};
/** The module behind configfs-tsm, before and since Linux 6.16. */
const REPORT_MODULES = ["tsm", "tsm_report"];
const MODULE_FILE = /([^/]+)\.ko(?:\.(xz|zst|gz))?$/;
const DECOMPRESSORS: Readonly<Record<string, string>> = { xz: "xz", zst: "zstd", gz: "gzip" };

/**
 * Returns the modules that are not built into the kernel, each after its dependencies. These come from the modules
 * themselves, because a package that was only unpacked has no `modules.dep`.
 */
export function kernelModules(inputs: InputFiles, folder: string, kernel: Buffer): readonly KernelModule[] {
  if (!inputs.list("modules", folder).includes("modules.builtin"))
    throw badOption("modules", `must be a folder like lib/modules/VERSION, but ${folder} has no modules.builtin`);
  const builtIn = new Set(inputs.read("modules", `${folder}/modules.builtin`).toString().split("\n").map(moduleName));
  const paths = new Map(filesBelow(inputs, folder).map((path) => [moduleName(path), path]));
  const has = (name: string): boolean => builtIn.has(name) || paths.has(name);
  for (const [name, setting] of Object.entries(REQUIRED)) {
    if (!has(name)) throw badOption("kernel", `has no ${name} driver in ${folder}: use a kernel with ${setting}`);
  }
  if (!REPORT_MODULES.some(has))
    throw badOption("kernel", "cannot make quotes through configfs-tsm: use a kernel with CONFIG_TSM_REPORTS");

  const release = releaseOf(kernel);
  const modules: KernelModule[] = [];
  const seen = new Set(builtIn);
  const add = (name: string): void => {
    if (seen.has(name)) return;
    seen.add(name);
    const path = paths.get(name);
    if (path === undefined) throw badOption("modules", `lacks ${name}, which another module needs: unpack all modules`);
    const bytes = decompressed(path, inputs.read("modules", path));
    const [builtFor] = infoOf(bytes, "vermagic").split(" ");
    if (release !== undefined && builtFor !== release)
      throw badOption("modules", `must belong to the kernel, ${release}, but ${path} was built for "${builtFor}"`);
    for (const needed of infoOf(bytes, "depends").split(",")) if (needed !== "") add(needed.replaceAll("-", "_"));
    modules.push({ name, bytes });
  };
  for (const name of Object.keys(REQUIRED)) add(name);
  return modules;
}

function moduleName(path: string): string | undefined {
  return MODULE_FILE.exec(path)?.[1]?.replaceAll("-", "_");
}

/** Does not follow links, because `build` and `source` lead to the kernel's source tree. */
function filesBelow(inputs: InputFiles, folder: string): readonly string[] {
  return inputs.list("modules", folder).flatMap((name) => {
    const path = posix.join(folder, name);
    return lstatSync(path, { throwIfNoEntry: false })?.isDirectory() ? filesBelow(inputs, path) : [path];
  });
}

function decompressed(path: string, input: Buffer): Buffer {
  const program = DECOMPRESSORS[MODULE_FILE.exec(path)?.[2] ?? ""];
  if (program === undefined) return input;
  const options = { input, maxBuffer: LIMITS.tdxImageBytesMax, timeout: 60_000 };
  const { status, stdout, stderr, error } = spawnSync(program, ["-dc"], options);
  if (status === 0) return stdout;
  const isMissing = (error as NodeJS.ErrnoException | undefined)?.code === "ENOENT";
  const reason = isMissing ? `install \`${program}\`` : String(stderr).trim() || error?.message;
  throw badOption("modules", `includes ${path}, which cannot be decompressed: ${reason}`);
}

/** Reads a field of the `.modinfo` section, which consists of `name=value` strings. */
function infoOf(module: Buffer, field: string): string {
  return new RegExp(`\\0${field}=([^\\0]*)`).exec(module.toString("latin1"))?.[1] ?? "";
}

/** Reads what `uname -r` would print from the kernel's setup header, where it is optional. */
function releaseOf(kernel: Buffer): string | undefined {
  const pointer = kernel.length < 0x210 ? 0 : kernel.readUInt16LE(0x20e);
  if (pointer === 0) return undefined;
  return /^\d+\.\d+[!-~]*/.exec(kernel.toString("latin1", 0x200 + pointer, 0x300 + pointer))?.[0];
}
