// Three processes of an example shop on disk, as its guide starts and replaces them.
import { deepEqual, equal } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { kill } from "../../support/children.ts";
import { send } from "../../system/examples/stock-client.ts";
import { printedBy, type RecipeProcess, until } from "./recipe-processes.ts";

/** The time that the manual gives a process before it is killed. */
const SHUTDOWN_MS = 35_000;
export const SLOTS = [0, 1, 2];

export interface ShopProgram {
  readonly args: readonly string[];
  readonly database: string;
  /** The exit code and the signal after a graceful shutdown. */
  readonly exit: readonly [number | null, string | null];
}

const STOCK: ShopProgram = { args: ["--import", "tsx", "main.ts"], database: "stock", exit: [0, null] };

export class ShopProcesses implements AsyncDisposable {
  /** The processes that get requests. As behind a load balancer that lags, one that is shutting down still does. */
  readonly serving = new Map<number, RecipeProcess>();
  readonly #started: RecipeProcess[] = [];
  readonly #project: string;
  readonly #ports: readonly number[];
  readonly #program: ShopProgram;

  /** @param ports - three for HTTP, and then three for the nodes */
  constructor(project: string, ports: readonly number[], program = STOCK) {
    this.#project = project;
    this.#ports = ports;
    this.#program = program;
  }

  get printed(): string {
    return printedBy(this.#started);
  }

  urlOf(slot: number): string {
    return `http://127.0.0.1:${this.#ports[slot]}`;
  }

  /** Resolves once the process is ready. */
  async start(slot: number): Promise<void> {
    const peers = this.#ports.slice(SLOTS.length).map((port) => `127.0.0.1:${port}`);
    const env = {
      COOKIE_SECRET: "a secret that signs the cookies of the shop",
      MOSAIK_BOOTSTRAP: peers.join(),
      MOSAIK_DATA_DIR: `data/${slot}`,
      MOSAIK_EXPECT: "3",
      MOSAIK_LISTEN: peers[slot],
      MOSAIK_SECRET: "a secret for three processes",
      PORT: `${this.#ports[slot]}`,
      RATE_LIMIT: "100000", // all customers have the same address
    };
    const child = spawn(process.execPath, this.#program.args, { cwd: this.#project, env });
    process.once("exit", () => child.kill("SIGKILL"));
    const one = { url: this.urlOf(slot), child, printed: "" };
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (one.printed += text));
    this.#started.push(one);
    await until(async () => {
      equal(child.exitCode, null, "the process exited before it was ready");
      const response = await send(`${one.url}/readyz?group=${this.#program.database}&group=shop&group=web`, "").catch(
        () => undefined,
      );
      return response?.status === 200;
    });
    this.serving.set(slot, one);
  }

  async stop(slot: number): Promise<void> {
    const { child } = this.serving.get(slot) as RecipeProcess;
    child.kill("SIGTERM");
    deepEqual(await once(child, "close", { signal: AbortSignal.timeout(SHUTDOWN_MS) }), this.#program.exit);
    this.serving.delete(slot);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map(({ child }) => kill(child)));
  }
}
