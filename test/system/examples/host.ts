// Stands in for a VM or a container: a folder is its file system, and services run there as a user without root.
import { equal } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Children, endOf } from "../../support/children.ts";
import type { Variables } from "./manifest-files.ts";

const NOBODY = 65_534;
const USER = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {};
const OWNER = `-o ${USER.uid ?? process.getuid?.()} -g ${USER.gid ?? process.getgid?.()}`;
const FOLDERS = ["etc/systemd/system", "opt", "run/secrets", "usr/bin", "usr/local/bin", "var/lib", "var/tmp"];

export class Host implements AsyncDisposable {
  readonly #root = mkdtempSync(join(tmpdir(), "mosaik-host-"));
  readonly #children = new Children();
  readonly #project: string;
  readonly #port: number;

  /** @param project - has `node`, and the files that an administrator would upload. @param port - replaces port 7000 */
  constructor(project: string, port: number) {
    this.#project = project;
    this.#port = port;
    for (const folder of FOLDERS) mkdirSync(join(this.#root, folder), { recursive: true });
    chmodSync(this.localize("/var/tmp"), 0o1777);
    symlinkSync(join(project, "node"), this.localize("/usr/bin/node"));
  }

  /** Moves absolute paths into this host's folder, and every node's address to loopback. */
  localize(text: string): string {
    return text
      .replace(/(?<=^|[\s"=])\/(?=\w)/g, `${this.#root}/`)
      .replace(/[\w.:[\]-]+:7000/g, `127.0.0.1:${this.#port}`);
  }

  /** Runs a script as the administrator. It creates no real user, and starts no unit. */
  async setUp(script: string): Promise<void> {
    const commands = this.localize(script.replace(/^(useradd|systemctl) .*/gm, "").replace(/-o \w+ -g \w+/g, OWNER));
    this.#setMode(0o755);
    await succeeds(spawn("sh", ["-ec", commands], { cwd: this.#project }));
    // Without root, the administrator and the service are one user, who must not be able to create a missing directory.
    this.#setMode(0o555);
  }

  /** Starts a command as the service's user. */
  start(command: readonly string[], variables: Variables): ChildProcess {
    const [file = "", ...args] = command.map((word) => this.localize(word));
    const all = Object.entries({ TMPDIR: "/var/tmp", PORT: "0", ...variables });
    const env = Object.fromEntries(all.map(([name, value]) => [name, this.localize(value)]));
    env["PATH"] = `${this.#root}/usr/local/bin:${this.#root}/usr/bin:/usr/bin:/bin`;
    return this.#children.add(spawn(file, args, { ...USER, env, cwd: this.#root }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#children.killAll();
    this.#setMode(0o755);
    rmSync(this.#root, { recursive: true });
  }

  #setMode(mode: number): void {
    for (const folder of ["", "var/lib"]) chmodSync(join(this.#root, folder), mode);
  }
}

export async function succeeds(child: ChildProcess): Promise<void> {
  const { exitCode, stderr } = await endOf(child);
  equal(exitCode, 0, `${child.spawnargs.join(" ")}\n${stderr}`);
}
