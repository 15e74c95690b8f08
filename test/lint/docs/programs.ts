import { deepEqual, ok } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Writable } from "node:stream";
import { build } from "esbuild";
import { COMPILED_LIBRARY } from "../../support/library.ts";
import { ROOT } from "../../support/root.ts";

/** What a reader types, and the lines that the page says it prints. Processes run side by side, so their lines may come in any order. */
export interface Typed {
  readonly command: string;
  readonly printed: readonly string[];
}

/** A program that the page has the reader save, or what the reader types. In the order of the page. */
export type Step = { readonly file: string; readonly program: string } | Typed;

const ANSWER_MS_MAX = 120_000;
const PORT_COUNT = 20;
/**
 * Commands come on descriptor 3. On standard input they would be lost: the last process of `a & b &` inherits it, Node makes it non-blocking,
 * and a Node that is killed leaves it so. The shell's next read then fails.
 */
const SHELL = 'while IFS= read -r -u 3 command; do eval "$command"; done';
/** Lets bundled CommonJS packages, such as Express, load Node's modules. */
const REQUIRE = 'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);';

/** The entry points that the programs of pages import. */
export const ENTRY_POINTS = {
  "mosaik/adapters": join(ROOT, "src/adapters/index.ts"),
  "mosaik/client": join(ROOT, "src/client/index.ts"),
  "mosaik/gateway": join(ROOT, "src/gateway/index.ts"),
  "mosaik/http": join(ROOT, "src/http/index.ts"),
  "mosaik/sqlite": join(ROOT, "src/sqlite/index.ts"),
  "mosaik/tdx": join(ROOT, "src/tdx/index.ts"),
  "mosaik/stores": join(ROOT, "src/stores/index.ts"),
  "mosaik/tickets": join(ROOT, "src/tickets/index.ts"),
  mosaik: join(ROOT, "src/index.ts"),
};

/** The text of a page, or of its section with this heading. */
export function textOf(page: string, heading?: string): string {
  const text = readFileSync(join(ROOT, page), "utf8");
  const section = heading === undefined ? text : text.split(/^## /m).find((part) => part.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${page} has no section "${heading}"`);
  return section;
}

/** Blocks of `js` or `ts` that begin with the name of their file, and blocks of `console`. */
export function stepsOf(page: string, heading?: string): readonly Step[] {
  const blocks = textOf(page, heading).matchAll(/^```(js|ts|console)\n(.*?)^```$/gms);
  return [...blocks].flatMap(([, language, text = ""]): readonly Step[] => {
    if (language === "console") return typedIn(text);
    const file = /^\/\/ (\S+\.(?:cjs|mjs|mts))\n/.exec(text)?.[1];
    return file === undefined ? [] : [{ file, program: text }];
  });
}

function typedIn(block: string): readonly Typed[] {
  const parts = block.split(/^\$ /m).slice(1);
  return parts.map((part) => {
    const [command = "", ...printed] = part.trimEnd().split("\n");
    return { command, printed };
  });
}

/** A shell in an empty folder, where `mosaik` is this repository's. */
export class Reader implements AsyncDisposable {
  readonly #folder: string;
  readonly #hasPackage: boolean;
  readonly #shell: ChildProcess;
  /** Resolves when the shell and all that it started have ended. */
  readonly #closed: Promise<unknown>;
  readonly #lines: AsyncIterator<string>;
  readonly #ports: FreePorts;

  private constructor(ports: FreePorts, project: string | undefined) {
    this.#folder = mkdtempSync(join(project ?? tmpdir(), "mosaik-docs-"));
    this.#hasPackage = project !== undefined;
    this.#ports = ports;
    // A separate process group, so that its children are stopped with it.
    this.#shell = spawn("bash", ["-c", SHELL], {
      cwd: this.#folder,
      detached: true,
      env: { ...process.env, MOSAIK_LOG: "error" },
      stdio: ["ignore", "pipe", "inherit", "pipe"],
    });
    this.#closed = once(this.#shell, "close");
    // If the shell has ended, its output has too, and `type` tells that.
    this.#shell.stdio[3]?.on("error", () => {});
    this.#lines = createInterface({ input: this.#shell.stdout as NodeJS.ReadableStream })[Symbol.asyncIterator]();
    this.#type(`curl() { "${process.execPath}" "${join(ROOT, "test/lint/docs/curl.mjs")}" "$@"; }`);
  }

  /** @param project - a folder that has installed the package. Without one, programs are bundled with the source */
  static async open(project?: string): Promise<Reader> {
    return new Reader(await freePorts(), project);
  }

  /** Saves a program. Its ports are others, which are free here. */
  async save(file: string, program: string): Promise<void> {
    if (this.#hasPackage) return writeFileSync(join(this.#folder, file), this.#withFreePorts(program));
    await build({
      stdin: { contents: this.#withFreePorts(program), resolveDir: ROOT, sourcefile: file, loader: "ts" },
      outfile: join(this.#folder, file),
      plugins: [COMPILED_LIBRARY],
      bundle: true,
      platform: "node",
      ...(file.endsWith(".cjs") ? { format: "cjs" } : { format: "esm", banner: { js: REQUIRE } }),
      target: "node20",
      logLevel: "error",
    });
  }

  /** @returns as many lines as the page says, in the page's ports and sorted; fewer if no more came */
  async type({ command, printed }: Typed): Promise<readonly string[]> {
    this.#type(this.#withFreePorts(command));
    // A person types the next command after the killed processes are gone, and their ports are free.
    if (command.startsWith("kill -9 ")) this.#type(command.replace("kill -9", "wait"));
    return (await this.#readUntil((lines) => lines.length >= printed.length)).sort();
  }

  /** @returns the lines in their order, up to the one that starts with `last` */
  typeUntil(command: string, last: string): Promise<readonly string[]> {
    this.#type(this.#withFreePorts(command));
    return this.#readUntil((lines) => lines.at(-1)?.startsWith(last) === true);
  }

  /** Does all steps. @throws if a command prints other lines than the page says */
  async follow(steps: readonly Step[]): Promise<void> {
    ok(steps.some((step) => "command" in step && step.printed.length > 0));
    for (const step of steps) {
      if ("file" in step) await this.save(step.file, step.program);
      else deepEqual(await this.type(step), [...step.printed].sort(), step.command);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#end();
    await this.#closed;
    this.#ports.claim.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #readUntil(isComplete: (lines: readonly string[]) => boolean): Promise<string[]> {
    const lines: string[] = [];
    const timer = setTimeout(() => this.#end(), ANSWER_MS_MAX);
    while (!isComplete(lines)) {
      const { done, value } = await this.#lines.next();
      if (done === true) break;
      lines.push(this.#withPagePorts(value));
    }
    clearTimeout(timer);
    return lines;
  }

  #type(line: string): void {
    (this.#shell.stdio[3] as Writable).write(`${line}\n`);
  }

  /** Ends all that the shell started, also after the shell itself has ended. */
  #end(): void {
    if (this.#shell.pid === undefined) return;
    try {
      process.kill(-this.#shell.pid, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }

  #withFreePorts(text: string): string {
    return text
      .replace(/\b700(\d)\b/g, (_, digit) => String(this.#ports.base + Number(digit)))
      .replace(/\b800(\d)\b/g, (_, digit) => String(this.#ports.base + 10 + Number(digit)));
  }

  #withPagePorts(text: string): string {
    return text.replace(/\b\d{5}\b/g, (port) => {
      const place = Number(port) - this.#ports.base;
      return place >= 0 && place < PORT_COUNT ? String(place < 10 ? 7_000 + place : 7_990 + place) : port;
    });
  }
}

interface FreePorts {
  readonly base: number;
  /** Listens on the last of the ports, which no page has. So no other reader takes the others before they are used. */
  readonly claim: Server;
}

/** Consecutive free ports. */
export async function freePorts(): Promise<FreePorts> {
  for (;;) {
    const base = 11_000 + PORT_COUNT * Math.floor(Math.random() * 1_000);
    const claim = createServer();
    const servers = [...Array.from({ length: PORT_COUNT - 1 }, () => createServer()), claim];
    const listening = servers.map((server, at) => once(server.listen(base + at), "listening"));
    const areFree = await Promise.all(listening).catch(() => undefined);
    const others = areFree === undefined ? servers : servers.slice(0, -1);
    await Promise.all(others.map((server) => new Promise((resolve) => server.close(resolve))));
    if (areFree !== undefined) return { base, claim };
  }
}
