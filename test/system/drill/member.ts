import type { ChildProcess } from "node:child_process";
import { on } from "node:events";
import { forkProgram, kill } from "../../support/children.ts";
import type { NodeOptions, Told } from "./node.ts";

const START_MS = 60_000;

type LogLine = Told & { readonly type: "log" };

/** One of the five nodes. It comes back at the same addresses. */
export class Member {
  readonly options: NodeOptions;
  /** What it logged since the start of the drill, as warnings and errors. */
  readonly warnings: LogLine[] = [];
  /** Writes that the group has acknowledged to this node. */
  acknowledged = 0;
  #process: ChildProcess | undefined;

  constructor(options: NodeOptions) {
    this.options = options;
  }

  get name(): string {
    return this.options.nodeName;
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** Resolves once the node is ready. */
  async start(): Promise<void> {
    const started = forkProgram("test/system/drill/node.ts", [JSON.stringify(this.options)]);
    this.#process = started;
    started.on("message", (told: Told) => {
      if (told.type === "written") this.acknowledged++;
      if (told.type === "log" && told.level !== "info") this.warnings.push(told);
    });
    await this.#told("ready");
  }

  async kill(): Promise<void> {
    const killed = this.#process;
    this.#process = undefined;
    if (killed !== undefined) await kill(killed);
  }

  freeze(): void {
    this.#process?.kill("SIGSTOP");
  }

  thaw(): void {
    this.#process?.kill("SIGCONT");
  }

  /** Ends its writes, or begins them again. */
  order(order: "pause" | "go on"): void {
    this.#process?.send(order);
  }

  /** The writes of each node, as this one sees them. */
  async counts(): Promise<Readonly<Record<string, number>>> {
    this.#process?.send("count");
    return (await this.#told("counts")).counts;
  }

  async #told<T extends Told["type"]>(type: T): Promise<Told & { readonly type: T }> {
    const signal = AbortSignal.timeout(START_MS);
    // Messages that arrive together are emitted in one turn. A loop of `once` would miss all but the first of them.
    for await (const [told] of on(this.#process as ChildProcess, "message", { signal }) as AsyncIterable<[Told]>) {
      if (told.type === type) return told as Told & { readonly type: T };
    }
    throw new Error(`${this.name} never told ${type}`);
  }
}
