import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { program } from "../../support/program.ts";
import type { Order } from "./service.ts";

const PROGRAM = program("test/features/operate/service.ts");

interface Told {
  readonly value?: unknown;
  readonly error?: string;
  readonly warning?: string;
}

/** A service in a separate process, with a data directory. */
export class Service {
  readonly name: string;
  readonly dataDir: string;
  readonly warnings: string[] = [];
  address = "";
  readonly #child: ChildProcess;
  /** Answers come in the order of the calls. */
  readonly #waiting: ((told: Told) => void)[] = [];

  constructor(name: string, dataDir: string, { bootstrap = "", expect = 1 }) {
    this.name = name;
    this.dataDir = dataDir;
    const args = [name, dataDir, bootstrap, String(expect)];
    this.#child = fork(PROGRAM.path, args, { execArgv: PROGRAM.options, stdio: "inherit" });
    this.#child.on("message", (told: Told) => {
      if (told.warning !== undefined) this.warnings.push(told.warning);
      else this.#waiting.shift()?.(told);
    });
    this.#child.on("exit", () => {
      for (const end of this.#waiting.splice(0)) end({ error: `${name} has ended` });
    });
  }

  answer(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#waiting.push(({ value, error }) => (error === undefined ? resolve(value) : reject(new Error(error))));
    });
  }

  call(call: Order["call"], text?: string): Promise<unknown> {
    const answer = this.answer();
    this.#child.send({ call, text });
    return answer;
  }

  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exit = once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    await exit;
  }
}

/** Starts services, and ends them with their folders. */
export class Services {
  readonly folder = mkdtempSync(join(tmpdir(), "mosaik-operate-"));
  readonly #all: Service[] = [];

  /** @param name - that of the node, and of its folder */
  async start(
    name: string,
    options: { readonly bootstrap?: string; readonly expect?: number; readonly hasFolder?: boolean } = {},
  ): Promise<Service> {
    const dataDir = options.hasFolder === false ? "" : join(this.folder, name);
    const service = new Service(name, dataDir, options);
    this.#all.push(service);
    service.address = String(await service.answer());
    return service;
  }

  /** Starts voters of one group. */
  async startGroup(names: readonly string[]): Promise<Service[]> {
    const services: Service[] = [];
    for (const name of names) {
      services.push(await this.start(name, { bootstrap: services[0]?.address ?? "", expect: names.length }));
    }
    await Promise.all(services.map((service) => service.call("ready")));
    return services;
  }

  async end(): Promise<void> {
    await Promise.all(this.#all.map((service) => service.kill()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}
