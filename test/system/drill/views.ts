import { spawn, spawnSync } from "node:child_process";
import { join } from "node:path";
import type { DashboardData } from "../../../src/cli/ui/dashboard-data.ts";
import type { ClusterStatus } from "../../../src/inspection/index.ts";
import { Child } from "../../support/launcher.ts";

/** The command, as the package has it. */
const COMMAND = join(import.meta.dirname, "../../../dist/cli.js");
const START_MS = 60_000;

/** What people have before them: `mosaik status`, and the page of `mosaik ui`. */
export class Views {
  /** What the page shows now. */
  page: DashboardData | undefined;
  readonly #env: NodeJS.ProcessEnv;
  #ui: Child | undefined;

  /** @param env - the variables that the services have, too */
  constructor(env: NodeJS.ProcessEnv) {
    this.#env = { ...process.env, ...env };
  }

  /** Opens the page, as a browser does. */
  async open(): Promise<void> {
    this.#ui = new Child("mosaik ui", process.execPath, [COMMAND, "ui"], { env: this.#env, output: "lines" });
    const line = await this.#ui.firstLine("the page's URL", START_MS);
    const { origin, hash } = new URL(line.trim());
    const response = await fetch(`${origin}/statuses`, { headers: { authorization: `Bearer ${hash.slice(1)}` } });
    if (response.body === null) throw new Error(`the page answered ${response.status}`);
    void this.#follow(response.body);
  }

  close(): void {
    this.#ui?.signal("SIGKILL");
  }

  /** What `mosaik status` says now. */
  async status(): Promise<ClusterStatus> {
    const child = spawn(process.execPath, [COMMAND, "status", "--json"], { env: this.#env });
    const text = await child.stdout.setEncoding("utf8").toArray();
    return JSON.parse(text.join(""));
  }

  /** Runs a line as a person types it. Returns what it printed. @param exitCode - 2 for a plan, since there is no terminal */
  type(line: string, exitCode = 0): string {
    const shell = `mosaik() { '${process.execPath}' '${COMMAND}' "$@"; }\n${line}`;
    const { stdout, stderr, status } = spawnSync("sh", ["-c", shell], { encoding: "utf8", env: this.#env });
    if (status !== exitCode) throw new Error(`${line}\nended with ${status}: ${stderr}`);
    return stdout;
  }

  async #follow(statuses: ReadableStream<Uint8Array>): Promise<void> {
    let text = "";
    try {
      for await (const bytes of statuses.pipeThrough(new TextDecoderStream())) {
        const lines = (text + bytes).split("\n");
        text = lines.pop() ?? "";
        const line = lines.filter((one) => one !== "").at(-1);
        if (line !== undefined) this.page = JSON.parse(line);
      }
    } catch {
      // The command has ended.
    }
  }
}
