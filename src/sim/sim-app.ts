import { MosaikError, mosaikError } from "../env/index.ts";
import type { Network } from "../network/index.ts";
import type { SimApp } from "./simulate.ts";
import type { SimulatedNode, Simulation } from "./simulation.ts";

/** Starts an application on a node. What it returns is passed to `run`. */
type StartApp<App> = (network: Network) => App | Promise<App>;

/** A node that starts the user's application with each of its processes. */
export class AppNode<App> implements SimApp<App> {
  readonly name: string;
  readonly #simulation: Simulation;
  readonly #node: SimulatedNode;
  /** Undefined while the node is down, and until `start` has resolved. */
  #running: { readonly app: App } | undefined;
  /** Each rejects a call of `run` that is in flight. */
  readonly #calls = new Set<(error: unknown) => void>();
  readonly #onStarted: (() => void)[] = [];

  constructor(simulation: Simulation, node: SimulatedNode, start: StartApp<App>) {
    this.name = node.name;
    this.#simulation = simulation;
    this.#node = node;
    node.onStart = () => void this.#start(start);
    node.onExit = () => this.#onExit();
    // A random fault may have crashed it already.
    if (node.isUp) node.onStart();
  }

  get network(): Network {
    return this.#node.network;
  }
  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  async run<R>(work: (app: App) => R | Promise<R>): Promise<R> {
    while (this.#running === undefined) await new Promise<void>((resolve) => this.#onStarted.push(resolve));
    const { app } = this.#running;
    return new Promise<R>((resolve, reject) => {
      this.#calls.add(reject);
      (async () => work(app))()
        .then(resolve, reject)
        .finally(() => this.#calls.delete(reject));
    });
  }

  crash(): void {
    this.#node.crash();
  }
  restart(options: Parameters<SimApp<App>["restart"]>[0] = {}): Promise<void> {
    return this.#node.restart(options);
  }
  pause(): void {
    this.#node.pause();
  }
  resume(): void {
    this.#node.resume();
  }

  async #start(start: StartApp<App>): Promise<void> {
    const { network, machine } = this.#node;
    const { life } = machine;
    try {
      const app = await start(network);
      if (machine.life !== life) return;
      this.#running = { app };
      for (const resolve of this.#onStarted.splice(0)) resolve();
    } catch (error) {
      // The fault that broke the disk also restarts the node.
      const isDiskError = MosaikError.is(error, "storage-failed");
      if (machine.life === life && !isDiskError) this.#simulation.world.fail(error);
    }
  }

  #onExit(): void {
    this.#running = undefined;
    for (const reject of this.#calls)
      reject(mosaikError("closed", `node \`${this.name}\` crashed during the call`, { outcome: "unknown" }));
    this.#calls.clear();
  }
}
