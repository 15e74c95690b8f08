import { type ChildProcess, spawn } from "node:child_process";

const ATTACH_TIMEOUT_MS = 10_000;
/** The system calls that make data durable. */
const SYNCS = "fdatasync,fsync";
const HANG_US = 1_800_000_000;

interface Strace {
  readonly path: string;
  readonly env?: NodeJS.ProcessEnv;
}

/** `strace`, attached to all threads of a process until `detach`. */
export class Tracer {
  readonly #process: ChildProcess;
  readonly #exited: Promise<void>;
  #said = "";

  private constructor(pid: number, args: readonly string[], { path, env }: Strace) {
    this.#process = spawn(path, ["-f", ...args, "-p", String(pid)], { env, stdio: ["ignore", "ignore", "pipe"] });
    this.#process.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#said += text;
    });
    this.#exited = new Promise((resolve) => {
      this.#process.once("error", () => resolve());
      this.#process.once("close", () => resolve());
    });
  }

  /**
   * Resolves once it is attached.
   *
   * @throws the message of strace if that is forbidden
   */
  static async attach(pid: number, args: readonly string[], strace: Strace = { path: "strace" }): Promise<Tracer> {
    const tracer = new Tracer(pid, args, strace);
    await tracer.#attached();
    return tracer;
  }

  /** Makes each write and sync of a file fail, in all threads. */
  static failWrites(pid: number, code: "EIO" | "EROFS"): Promise<Tracer> {
    return Tracer.#inject(pid, `${SYNCS},pwrite64`, `error=${code}`);
  }

  /** Delays each sync. */
  static delaySyncs(pid: number, delayMs: number): Promise<Tracer> {
    return Tracer.#inject(pid, SYNCS, `delay_enter=${delayMs * 1_000}`);
  }

  /** Makes these system calls hang until `detach`. */
  static hang(pid: number, calls: string, strace: Strace): Promise<Tracer> {
    return Tracer.#inject(pid, calls, `delay_enter=${HANG_US}`, strace);
  }

  static countSyncs(pid: number): Promise<Tracer> {
    return Tracer.attach(pid, ["-c", "-e", `trace=${SYNCS}`]);
  }

  static #inject(pid: number, calls: string, what: string, strace?: Strace): Promise<Tracer> {
    return Tracer.attach(pid, ["-o", "/dev/null", "-e", `trace=${calls}`, "-e", `inject=${calls}:${what}`], strace);
  }

  /** Returns the output of strace, with its table of counts. */
  async detach(): Promise<string> {
    this.#process.kill("SIGINT");
    await this.#exited;
    return this.#said;
  }

  async #attached(): Promise<void> {
    const deadline = performance.now() + ATTACH_TIMEOUT_MS;
    let isOver = false;
    void this.#exited.then(() => {
      isOver = true;
    });
    while (!/attached/.test(this.#said)) {
      if (isOver || performance.now() > deadline) {
        this.#process.kill("SIGKILL");
        throw new Error(this.#said.trim().split("\n")[0] || "strace does not attach");
      }
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }
}

/** Adds up the calls in the table of `strace -c`, its fourth column. */
export function countOf(table: string): number {
  const rows = table.split("\n").filter((line) => /\b(fdatasync|fsync)$/.test(line.trim()));
  return rows.reduce((sum, row) => sum + Number(row.trim().split(/\s+/)[3] ?? 0), 0);
}
