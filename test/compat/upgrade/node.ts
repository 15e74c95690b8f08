import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { NodeSettings, Orders } from "./node-process.ts";

const PROCESS = fileURLToPath(new URL("./node-process.ts", import.meta.url));

interface Call {
  resolve(result: unknown): void;
  reject(cause: Error): void;
}

/** A node in a separate process, and the commands that its parent can send it. */
export class Node {
  readonly client: string;
  peerId = "";
  address = "";
  readonly #child: ChildProcess;
  readonly #calls = new Map<number, Call>();
  #lastId = 0;

  private constructor(settings: NodeSettings) {
    this.client = settings.client;
    this.#child = fork(PROCESS, [JSON.stringify(settings)], { execArgv: ["--import", "tsx"], stdio: "inherit" });
    this.#child.on("message", ({ id, result, error }: { id: number; result?: unknown; error?: string }) => {
      const call = this.#calls.get(id);
      this.#calls.delete(id);
      if (error === undefined) call?.resolve(result);
      else call?.reject(new Error(error));
    });
    this.#child.once("exit", (code, signal) => {
      for (const call of this.#calls.values()) call.reject(new Error(`${this.client} ended: ${signal ?? code}`));
      this.#calls.clear();
    });
  }

  static async start(settings: NodeSettings): Promise<Node> {
    const node = new Node(settings);
    try {
      Object.assign(node, await node.tell("peer"));
      return node;
    } catch (cause) {
      node.kill();
      throw cause;
    }
  }

  tell<Order extends keyof Orders>(
    order: Order,
    ...[argument]: Parameters<Orders[Order]>
  ): Promise<Awaited<ReturnType<Orders[Order]>>> {
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      this.#calls.set(id, { resolve: resolve as Call["resolve"], reject });
      this.#child.send({ id, order, argument }, (cause) => cause && reject(cause));
    });
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }
}
