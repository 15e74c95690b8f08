import { type ChildProcess, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { build } from "esbuild";
import { linesOf } from "../../support/children.ts";
import { COMPILED_LIBRARY } from "../../support/library.ts";
import { ROOT } from "../../support/root.ts";

const FOLDER = join(ROOT, "test/compat/types/programs/collections");
const LINE_MS_MAX = 120_000;
const WARNINGS_KEPT = 4_000;

/** A program from `test/compat/types/programs/collections`, run in a separate process and folder. */
export class RunningProgram {
  readonly #process: ChildProcess;
  readonly #events = new EventEmitter().setMaxListeners(0);
  /** All that it has printed. */
  readonly lines: string[] = [];
  /** For the message of a test that fails. */
  #warnings = "";
  /** Code and signal. */
  readonly ended: Promise<readonly unknown[]>;

  constructor(process: ChildProcess) {
    this.#process = process;
    this.ended = once(process, "close");
    linesOf(process).on("line", (line) => {
      this.lines.push(line);
      this.#events.emit("line");
    });
    process.stderr?.setEncoding("utf8").on("data", (text) => {
      this.#warnings = (this.#warnings + text).slice(-WARNINGS_KEPT);
    });
    process.once("close", () => this.#events.emit("line"));
  }

  /** Waits until it has printed such a line. @param from - the number of earlier lines that do not count */
  async printed(wanted: RegExp, from = 0): Promise<string> {
    const late = AbortSignal.timeout(LINE_MS_MAX);
    for (;;) {
      const found = this.lines.slice(from).find((line) => wanted.test(line));
      if (found !== undefined) return found;
      const text = `${wanted} was not printed, but ${JSON.stringify(this.lines)}\n${this.#warnings}`;
      if (this.#process.exitCode !== null || this.#process.signalCode !== null) throw new Error(text);
      await once(this.#events, "line", { signal: late }).catch(() => {
        throw new Error(text);
      });
    }
  }

  type(line: string): void {
    this.#process.stdin?.write(`${line}\n`);
  }

  kill(signal: NodeJS.Signals): void {
    this.#process.kill(signal);
  }
}

/** How to run a program. */
export interface ProgramOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** The name of its folder, which a later process may have again. */
  readonly folder: string;
  /** What the program names, such as hosts and folders, and what stands for it here. */
  readonly places?: Readonly<Record<string, string>>;
  readonly args?: readonly string[];
  /** A page of the docs that has the program. Default: it is a file of `test/compat/types/programs/collections`. */
  readonly page?: string;
}

/** Programs that run on this machine. Each listens on a free port of loopback. */
export class RunningPrograms implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "mosaik-programs-"));
  readonly #programs = new Set<RunningProgram>();
  readonly secret = "a secret for the programs";

  folderOf(name: string): string {
    return join(this.#folder, name);
  }

  async start(name: string, { folder, places = {}, args = [], page, env }: ProgramOptions): Promise<RunningProgram> {
    const cwd = this.folderOf(folder);
    mkdirSync(cwd, { recursive: true });
    const outfile = join(cwd, "program.mjs");
    await build({
      stdin: {
        contents: placed(name, textOf(name, page), places),
        resolveDir: FOLDER,
        sourcefile: `${name}.ts`,
        loader: "ts",
      },
      outfile,
      tsconfig: join(ROOT, "tsconfig.json"),
      plugins: [COMPILED_LIBRARY],
      bundle: true,
      platform: "node",
      format: "esm",
      target: "node20",
    });
    const child = spawn(process.execPath, [outfile, ...args], {
      cwd,
      env: { ...process.env, MOSAIK_SECRET: this.secret, CHAT_SECRET: this.secret, ...env },
      stdio: ["pipe", "pipe", "pipe"],
    });
    const program = new RunningProgram(child);
    this.#programs.add(program);
    return program;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const program of this.#programs) program.kill("SIGKILL");
    await Promise.all([...this.#programs].map(({ ended }) => ended));
    rmSync(this.#folder, { recursive: true });
  }
}

/** @param page - has the program below the heading `name` */
function textOf(name: string, page: string | undefined): string {
  if (page === undefined) return readFileSync(join(FOLDER, `${name}.ts`), "utf8");
  const [, section = ""] = readFileSync(join(ROOT, page), "utf8").split(`\n## ${name}\n`);
  const [, text] = /^```ts\n(.*?)^```$/ms.exec(section) ?? [];
  if (text === undefined) throw new Error(`${page} has no program below ${name}`);
  return text;
}

/** The text of a program, with the places of this machine. */
function placed(name: string, own: string, places: Readonly<Record<string, string>>): string {
  // Without a secret a node listens on loopback anyway.
  let text = own.replaceAll('_SECRET"]', '_SECRET"], listen: "127.0.0.1:0"');
  for (const [place, here] of Object.entries(places)) {
    if (!text.includes(place)) throw new Error(`${name} does not name ${place}`);
    text = text.replaceAll(place, here);
  }
  return text;
}
