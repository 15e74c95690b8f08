// The processes of examples/exchange, started with its own `start.ts` and observed through what that prints.
import { equal, ok } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { until } from "./recipe-processes.ts";

export const GATEWAYS = ["gateway-1", "gateway-2"];
export const MATCHERS = ["matcher-1", "matcher-2", "matcher-3"];
export const SETTLEMENT = ["settlement-1", "settlement-2", "settlement-3"];
export const NODES = [...GATEWAYS, ...MATCHERS, ...SETTLEMENT, "ticker-1"];

export class ExchangeProcesses implements Disposable {
  readonly lines: string[] = [];
  readonly #launchers: ChildProcess[] = [];
  /** What each node has printed since its latest start. */
  readonly #printed = new Map<string, string>();

  constructor(
    readonly project: string,
    readonly firstHttpPort: number,
    readonly firstNodePort: number,
  ) {
    // Before the project is deleted, which fails while the nodes write to it.
    process.prependOnceListener("exit", () => this[Symbol.dispose]());
  }

  printedBy(name: string): string {
    return this.#printed.get(name) ?? "";
  }

  /** Resolves once the nodes are ready, or for a ticker, once it shows prices. */
  async start(names = NODES): Promise<void> {
    for (const name of names) this.#printed.delete(name);
    const env = { FIRST_HTTP_PORT: `${this.firstHttpPort}`, FIRST_NODE_PORT: `${this.firstNodePort}` };
    const args = ["--import", "tsx", "start.ts", ...(names === NODES ? [] : names)];
    const launcher = spawn(process.execPath, args, { cwd: this.project, env, detached: true });
    this.#launchers.push(launcher);
    for (const input of [launcher.stdout, launcher.stderr])
      createInterface({ input }).on("line", (line) => {
        this.lines.push(line);
        const [name = "", text] = line.split(/ +\| /);
        this.#printed.set(name, `${this.printedBy(name)}${text}\n`);
      });
    for (const name of names)
      await until(async () => {
        ok(launcher.exitCode === null && this.#exitOf(name) === undefined, `${name} exited before it was ready`);
        return /^(ready|bid )/m.test(this.printedBy(name));
      });
  }

  async stop(names: readonly string[], signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    for (const name of names) process.kill(Number(/^pid (\d+)/.exec(this.printedBy(name))?.[1]), signal);
    await this.#expectExits(names, signal === "SIGTERM" ? "0" : signal);
  }

  /** Like Ctrl-C in each terminal. */
  async interrupt(): Promise<void> {
    this.#signalAll("SIGINT");
    await this.#expectExits(NODES, "0");
    await until(async () => this.#launchers.every(({ exitCode }) => exitCode === 0));
  }

  [Symbol.dispose](): void {
    this.#signalAll("SIGKILL");
    this.#launchers.length = 0;
  }

  #signalAll(signal: NodeJS.Signals): void {
    for (const { pid, exitCode, signalCode } of this.#launchers)
      if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, signal);
  }

  #exitOf(name: string): string | undefined {
    return /^exited with (\w+)/m.exec(this.printedBy(name))?.[1];
  }

  async #expectExits(names: readonly string[], expected: string): Promise<void> {
    await until(async () => names.every((name) => this.#exitOf(name) !== undefined));
    for (const name of names) equal(this.#exitOf(name), expected, `${name} exited with ${this.#exitOf(name)}`);
  }
}
