import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { program } from "../test/support/program.ts";
import type { View } from "./protocol.ts";

const MAIN = program("examples/shop/main.ts");
const READY_EVERY_MS = 50;
const READY_MS_MAX = 60_000;
const ANSWER_MS_MAX = 15_000;

interface Status extends Pick<View, "isLeader" | "term" | "position"> {
  readonly peer: string;
  readonly addresses: readonly string[];
  readonly members: readonly { readonly id: string; readonly role: View["role"] }[];
}

/** One process of the example, as its customers see it. */
export class ShopNode {
  readonly name: string;
  readonly #process: ChildProcess;
  readonly #url: string;
  isAlive = true;

  private constructor(name: string, process: ChildProcess, url: string) {
    this.name = name;
    this.#process = process;
    this.#url = url;
    process.once("exit", () => {
      this.isAlive = false;
    });
  }

  /** Resolves once it serves HTTP, on loopback. */
  static async start(name: string, secret: string, bootstrap: readonly string[]): Promise<ShopNode> {
    const env = {
      ...process.env,
      HOST: "127.0.0.1",
      PORT: "0",
      SHOP_LIMIT: "1000000",
      MOSAIK_SECRET: secret,
      MOSAIK_EXPECT: "3",
      MOSAIK_LISTEN: "127.0.0.1:0",
      MOSAIK_BOOTSTRAP: bootstrap.join(","),
      MOSAIK_LOG: "error",
    };
    const child = spawn(process.execPath, [...MAIN.options, MAIN.path], { env, stdio: ["ignore", "pipe", "inherit"] });
    const lines = createInterface({ input: child.stdout });
    const [url] = (await Promise.race([once(lines, "line"), once(child, "exit").then(() => [])])) as [string?];
    if (url === undefined) throw new Error(`${name} exited before it started listening`);
    return new ShopNode(name, child, url);
  }

  /** @throws if the node is down or does not respond */
  async ask(method: string, path: string, cookie = ""): Promise<Response> {
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    return fetch(`${this.#url}${path}`, { method, headers: { cookie }, signal });
  }

  /** @throws on an error response */
  async read<T>(path: string): Promise<T> {
    const response = await this.ask("GET", path);
    if (!response.ok) throw new Error(`${this.name}${path}: ${response.status} ${await response.text()}`);
    return (await response.json()) as T;
  }

  status(): Promise<Status> {
    return this.read("/status");
  }

  async view(): Promise<View> {
    const { peer, members, ...rest } = await this.status();
    const voters = members.filter(({ role }) => role === "voter").map(({ id }) => id);
    return { ...rest, voters, role: members.find(({ id }) => id === peer)?.role ?? "learner" };
  }

  async ready(): Promise<void> {
    for (let waitedMs = 0; waitedMs < READY_MS_MAX; waitedMs += READY_EVERY_MS) {
      const { ok } = await this.ask("GET", "/readyz");
      if (ok) return;
      await sleep(READY_EVERY_MS);
    }
    throw new Error(`${this.name} is not ready`);
  }

  /** Simulates a crash: no graceful shutdown, nothing flushed. */
  kill(): void {
    this.isAlive = false;
    this.#process.kill("SIGKILL");
  }
}
