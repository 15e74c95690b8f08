// examples/chat in tmux, which renders what a user would see.
import { ok } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { program } from "../../support/program.ts";
import { tool } from "../tools/programs.ts";
import { eventually } from "./eventually.ts";
import type { Host } from "./namespaces.ts";

export const COLUMNS = 60;

export class ChatWindow {
  readonly name: string;
  readonly #host: Host;
  readonly #socket = join(tmpdir(), `mosaik-tmux-${randomBytes(8).toString("hex")}`);
  #pid = 0;

  private constructor(host: Host, name: string) {
    this.#host = host;
    this.name = name;
  }

  static async open(host: Host, name: string, ...args: readonly string[]): Promise<ChatWindow> {
    const window = new ChatWindow(host, name);
    const env = { ...process.env, LC_ALL: "C.UTF-8", MOSAIK_SECRET: undefined };
    const server = host.spawn(tool("tmux").path, ["-S", window.#socket, "-f", "/dev/null", "-D"], { env });
    void once(server, "exit").then(() => rmSync(window.#socket, { force: true }));
    await eventually(() => window.#tmux("set", "-g", "remain-on-exit", "on"));
    const { options, path } = program("examples/chat/main.ts");
    const command = [process.execPath, ...options, path, "--name", name, ...args];
    const size = ["-x", `${COLUMNS}`, "-y", "20"];
    window.#pid = Number(window.#tmux("new-session", "-dP", "-F", "#{pane_pid}", ...size, ...command));
    return window;
  }

  /** The scrollback and the screen, with wrapped lines joined and times removed. */
  get screen(): string {
    return this.#tmux("capture-pane", "-pJ", "-S", "-")
      .replace(/^\d\d:\d\d | +$/gm, "")
      .trimEnd();
  }

  /** The lines of `screen` that are messages. */
  get messages(): readonly string[] {
    return this.screen.match(/^<.*/gm) ?? [];
  }

  get isRunning(): boolean {
    try {
      return !readFileSync(`/proc/${this.#pid}/stat`, "utf8").includes(") Z ");
    } catch {
      return false;
    }
  }

  async shows(pattern: RegExp): Promise<void> {
    await eventually(() => {
      const { screen } = this;
      ok(pattern.test(screen), `${this.name} does not show ${pattern}:\n${screen}`);
    });
  }

  /** The secret in the invitation. */
  async secret(): Promise<string> {
    const pattern = /main\.ts (\w+)/;
    await this.shows(pattern);
    return pattern.exec(this.screen)?.[1] as string;
  }

  type(text: string): void {
    this.#tmux("send-keys", "-l", text);
  }

  /** @param keys - as tmux names them, such as `Left` or `C-c` */
  press(...keys: readonly string[]): void {
    this.#tmux("send-keys", ...keys);
  }

  say(text: string): void {
    this.type(`${text}\r`);
  }

  closeTerminal(): void {
    this.#tmux("kill-session");
  }

  kill(): void {
    process.kill(this.#pid, "SIGKILL");
  }

  #tmux(...args: readonly string[]): string {
    return this.#host.run("tmux", ["-uN", "-S", this.#socket, ...args]);
  }
}
