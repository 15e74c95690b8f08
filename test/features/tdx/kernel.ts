// A stand-in for configfs-tsm that follows Documentation/ABI/testing/configfs-tsm, drivers/virt/coco/tsm.c and tdx-guest.c.
import { Buffer } from "node:buffer";
import type { GuestFiles } from "../../../src/tdx/ticket/guest-files.ts";

const REPORTS = "/sys/kernel/config/tsm/report/";
const INBLOB_BYTES = 64;

interface Report {
  generation: number;
  inblob: Uint8Array;
  /** The kernel keeps even an empty result until the next write. */
  cached?: { readonly generation: number; readonly outblob: Uint8Array };
}

export function systemError(code: string): Error {
  return Object.assign(new Error(code), { code });
}

export class Kernel implements GuestFiles {
  /** The CPU flags, or undefined if `/proc` is missing. */
  flags: string | undefined = "fpu hypervisor tdx_guest avx2";
  provider = "tdx_guest";
  /** `ENOENT` without the mount, `ENXIO` without a driver, `EACCES` without permission. */
  mkdirError: string | undefined;
  /** Runs between the write to `inblob` and the close that applies it. */
  beforeClose: (report: Report) => "apply" | "drop" = () => "apply";
  /** The driver and the host. It rejects with the driver's errors. */
  host: (reportData: Uint8Array) => Promise<Uint8Array>;
  readonly folders = new Map<string, Report>();
  created = 0;
  /** The most reads of `outblob` that were blocked in the kernel at one time. */
  blockedMax = 0;
  #blocked = 0;

  constructor(host: Kernel["host"]) {
    this.host = host;
  }

  async mkdir(path: string): Promise<void> {
    if (this.mkdirError !== undefined) throw systemError(this.mkdirError);
    if (!path.startsWith(REPORTS) || path.includes("/", REPORTS.length)) throw systemError("EPERM");
    if (this.folders.has(path)) throw systemError("EEXIST");
    this.folders.set(path, { generation: 0, inblob: new Uint8Array() });
    this.created++;
  }

  /** Unlike other file systems, configfs removes a folder that still lists files. */
  async rmdir(path: string): Promise<void> {
    if (!this.folders.delete(path)) throw systemError("ENOENT");
  }

  async read(path: string): Promise<Uint8Array> {
    if (path === "/proc/cpuinfo" && this.flags !== undefined)
      return Buffer.from(`processor\t: 0\nflags\t\t: ${this.flags}\nbugs\t\t: spectre_v1\n`);
    const { report, file } = this.#open(path);
    if (file === "provider") return Buffer.from(`${this.provider}\n`);
    if (file === "generation") return Buffer.from(`${report.generation}\n`);
    if (file !== "outblob") throw systemError(file === "inblob" ? "EACCES" : "ENOENT");
    if (report.inblob.length !== INBLOB_BYTES) throw systemError("EINVAL");
    if (report.cached?.generation === report.generation) return report.cached.outblob;
    this.blockedMax = Math.max(this.blockedMax, ++this.#blocked);
    try {
      report.cached = { generation: report.generation, outblob: await this.host(report.inblob) };
      return report.cached.outblob;
    } finally {
      this.#blocked--;
    }
  }

  async write(path: string, bytes: Uint8Array): Promise<void> {
    const { report, file } = this.#open(path);
    if (file !== "inblob") throw systemError("EACCES");
    if (bytes.length > INBLOB_BYTES) throw systemError("EFBIG");
    await Promise.resolve();
    // The result of applying the write never reaches the caller of `close`.
    if (this.beforeClose(report) === "drop") return;
    report.inblob = Uint8Array.from(bytes);
    report.generation++;
  }

  #open(path: string): { readonly report: Report; readonly file: string } {
    const at = path.lastIndexOf("/");
    const report = this.folders.get(path.slice(0, at));
    if (report === undefined) throw systemError("ENOENT");
    return { report, file: path.slice(at + 1) };
  }
}
