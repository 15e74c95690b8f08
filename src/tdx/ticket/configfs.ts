// Requests quotes through configfs-tsm, which Linux has since 6.7 (Documentation/ABI/testing/configfs-tsm).
import { Buffer } from "node:buffer";
import { type Env, LIMITS, type MosaikError, mosaikError, orAborted, withTimeout } from "../../env/index.ts";
import type { GuestFiles } from "./guest-files.ts";

const REPORTS = "/sys/kernel/config/tsm/report";
const PROVIDER = "tdx_guest";
const RETRY_MS = 500;
const CHECK_SERVICE =
  "check that the host runs Intel's quote generation service (QGS), and that QEMU is connected to it";
const NO_PERMISSION = `this process may not write to ${REPORTS}; run it as root`;
/** What an error of `mkdir` means in a TDX guest. */
const MKDIR_ADVICE: Readonly<Record<string, string>> = {
  ENOENT: `${REPORTS} does not exist; use Linux 6.7 or newer, and run \`modprobe tdx_guest\` and \`mount -t configfs none /sys/kernel/config\``,
  ENXIO: "the kernel's TDX driver is not loaded; run `modprobe tdx_guest`",
  EROFS: `${REPORTS} is read-only; in a container, mount /sys/kernel/config with write access`,
  EACCES: NO_PERMISSION,
  EPERM: NO_PERMISSION,
  ERR_ACCESS_DENIED: `Node's permission model denies access; pass --allow-fs-read and --allow-fs-write for ${REPORTS}`,
};
/** The driver returns `EBUSY` while the host still holds an earlier request, and `EINTR` after a signal. */
const TEMPORARY = new Set(["EBUSY", "EINTR"]);

export function noQuote(reason: string, cause?: unknown): MosaikError<"bad-option"> {
  return mosaikError("bad-option", `cannot get a TDX quote: ${reason}`, { details: { option: "quote" }, cause });
}

/** The kernel's quote interface. */
export class ConfigfsTsm {
  readonly #files: GuestFiles;
  readonly #env: Pick<Env, "after" | "random">;
  /** Resolves when the current request has left the kernel, which may be after its caller has timed out. */
  #running: Promise<unknown> | undefined;

  constructor(files: GuestFiles, env: Pick<Env, "after" | "random">) {
    this.#files = files;
    this.#env = env;
  }

  /**
   * Resolves with undefined outside a TDX guest. The quote may have trailing padding.
   *
   * @throws `bad-option`
   */
  quote(reportData: Uint8Array): Promise<Uint8Array | undefined> {
    const reason = (): Error => noQuote(`no answer within ${LIMITS.tdxQuoteMsMax / 1_000} s; ${CHECK_SERVICE}`);
    return withTimeout(this.#env, { timeoutMs: LIMITS.tdxQuoteMsMax, reason }, async (signal) => {
      // The kernel serves one request at a time. Each waiting request would block one of Node's four threads, which
      // also write the Raft log.
      while (this.#running !== undefined) await orAborted(this.#running, signal);
      const request = this.#requestWithRetries(reportData, signal);
      const release = (): void => {
        this.#running = undefined;
      };
      this.#running = request.then(release, release);
      return orAborted(request, signal);
    });
  }

  async #requestWithRetries(reportData: Uint8Array, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const isGuest = await this.#isTdxGuest();
    if (isGuest === false) return undefined;
    for (;;) {
      signal.throwIfAborted();
      // A dedicated folder, so that no other process overwrites the report data.
      const folder = `${REPORTS}/mosaik-${Buffer.from(this.#env.random.bytes(12)).toString("hex")}`;
      if (!(await this.#createReportFolder(folder, isGuest))) return undefined;
      try {
        return await this.#requestQuote(folder, reportData);
      } catch (cause) {
        if (!TEMPORARY.has(codeOf(cause))) throw explain(cause);
      } finally {
        // configfs removes the files with the folder. A leftover folder costs only a little kernel memory.
        await this.#files.rmdir(folder).catch(() => {});
      }
      await new Promise<void>((resolve) => this.#env.after(RETRY_MS, resolve));
    }
  }

  /** The driver loads only if the CPU has this flag. Undefined if the flags cannot be read. */
  #isTdxGuest(): Promise<boolean | undefined> {
    return this.#readText("/proc/cpuinfo").then(
      (text) => /^flags\s*:.*\btdx_guest\b/m.test(text),
      () => undefined,
    );
  }

  /** Returns false if nothing indicates a TDX guest. */
  async #createReportFolder(folder: string, isGuest: true | undefined): Promise<boolean> {
    try {
      await this.#files.mkdir(folder);
      return true;
    } catch (cause) {
      const code = codeOf(cause);
      if (isGuest === undefined && (code === "ENOENT" || code === "ENXIO")) return false;
      throw noQuote(MKDIR_ADVICE[code] ?? `creating a folder in ${REPORTS} failed with ${code}`, cause);
    }
  }

  async #requestQuote(folder: string, reportData: Uint8Array): Promise<Uint8Array | undefined> {
    if ((await this.#readText(`${folder}/provider`)) !== PROVIDER) return undefined;
    const before = Number(await this.#readText(`${folder}/generation`));
    await this.#files.write(`${folder}/inblob`, reportData);
    const quote = await this.#files.read(`${folder}/outblob`);
    // Closing `inblob` reports no error, so only this counter shows that exactly one write was applied.
    const writes = Number(await this.#readText(`${folder}/generation`)) - before;
    if (writes !== 1)
      throw noQuote(`the kernel counted ${writes} writes instead of 1; another process is using ${folder}`);
    // Older kernels report a failure of the host as an empty file, and newer ones as `EIO`.
    if (quote.length === 0) throw noQuote(`the host returned an empty quote; ${CHECK_SERVICE}`);
    return quote;
  }

  async #readText(path: string): Promise<string> {
    return Buffer.from(await this.#files.read(path))
      .toString()
      .trim();
  }
}

function explain(cause: unknown): unknown {
  const code = codeOf(cause);
  if (code === "bad-option") return cause;
  if (code === "EACCES") return noQuote(NO_PERMISSION, cause);
  const advice = code === "EIO" || code === "ETIMEDOUT" ? CHECK_SERVICE : "see the kernel's log (`dmesg`)";
  return noQuote(`the kernel returned ${code}; ${advice}`, cause);
}

function codeOf(error: unknown): string {
  return `${(error as { readonly code?: unknown } | undefined)?.code ?? "an unknown error"}`;
}
