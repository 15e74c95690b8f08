import type { ChildProcess } from "node:child_process";
import { on, once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { ClientMessage } from "./client.ts";
import { type Machine, Machines } from "./machines.ts";
import type { ServiceMessage } from "./service.ts";

/** A step that takes longer would need an operator. */
const STEP_MS = 60_000;
const BUILD = fileURLToPath(new URL("../../../dist/index.js", import.meta.url));
const SIGNALS = ["SIGINT", "SIGTERM"] as const;

/** What the programs get in the variable `SERVICE`. */
export interface Settings {
  readonly build: string;
  readonly dataDir?: string | undefined;
  /** If set, the client adds jobs, and the members append a line to this file for each start of a handler. */
  readonly jobLog?: string | undefined;
  /** If set, each member writes while it is ready, and appends `ready MEMBER INCARNATION` and `wrote MEMBER NUMBER` to this file. */
  readonly memberLog?: string | undefined;
}

export interface Member {
  readonly machine: Machine;
  readonly process: ChildProcess;
}

interface ClusterOptions {
  readonly isDurable: boolean;
  readonly hasJobs?: boolean;
  readonly hasMemberLog?: boolean;
}

interface RollOptions {
  readonly isReplacement: boolean;
  /** The next process starts only after this. */
  readonly whileDown?: () => Promise<unknown>;
}

/** The hosts and processes of one service and its client. */
export class Cluster implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "mosaik-deploys-"));
  readonly machines = new Machines(this.#folder);
  readonly jobLog: string | undefined;
  readonly memberLog: string | undefined;
  readonly #isDurable: boolean;
  readonly #live = new Set<ChildProcess>();

  constructor({ isDurable, hasJobs = false, hasMemberLog = false }: ClusterOptions) {
    this.#isDurable = isDurable;
    this.jobLog = hasJobs ? join(this.#folder, "jobs") : undefined;
    this.memberLog = hasMemberLog ? join(this.#folder, "members") : undefined;
    for (const signal of SIGNALS) process.on(signal, this.#onSignal);
  }

  /** Starts a member on each host concurrently, and waits until all are ready. @param onJoined - called once all have called `join` */
  async startMembers(machines: readonly Machine[], what: string, onJoined?: () => unknown): Promise<Member[]> {
    const members = machines.map((machine) => {
      const dataDir = this.#isDurable ? join(this.#folder, machine.address) : undefined;
      return { machine, process: this.#start(machine, "service.ts", dataDir) };
    });
    const allSaid = (message: string) => Promise.all(members.map(({ process }) => said(process, what, message)));
    await Promise.all([allSaid("joined").then(onJoined), allSaid("ready")]);
    return members;
  }

  addMembers(count: number, what: string, onJoined?: () => unknown): Promise<Member[]> {
    return this.startMembers(
      Array.from({ length: count }, () => this.machines.add()),
      what,
      onJoined,
    );
  }

  /** Sends SIGTERM to all of them, and waits until they have exited. */
  async stopMembers(members: readonly Member[]): Promise<void> {
    for (const { process } of members) process.kill("SIGTERM");
    await within("members exit", Promise.all(members.map(({ process }) => once(process, "exit"))));
  }

  /** Restarts or replaces one member after the other, and returns the new ones. */
  async roll(members: readonly Member[], what: string, { isReplacement, whileDown }: RollOptions): Promise<Member[]> {
    const next: Member[] = [];
    for (const [place, member] of members.entries()) {
      await this.stopMembers([member]);
      await whileDown?.();
      if (isReplacement) this.machines.remove(member.machine);
      const machine = isReplacement ? this.machines.add() : member.machine;
      next.push(...(await this.startMembers([machine], `${what}, machine ${place + 1}: ready`)));
    }
    return next;
  }

  async startClient(): Promise<ChildProcess> {
    const client = this.#start(this.machines.add(false), "client.ts");
    await said(client, "the client's start");
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const signal of SIGNALS) process.off(signal, this.#onSignal);
    const exits = [...this.#live].map((child) => once(child, "exit"));
    for (const child of this.#live) child.kill("SIGKILL");
    await Promise.all(exits);
    this.#clear();
  }

  /** Members end with this process, but namespaces would stay. npm passes the signal on, and this second one must not interrupt the cleanup. */
  readonly #onSignal = (): void => {
    for (const child of this.#live) child.kill("SIGKILL");
    this.#clear();
    process.exit(1);
  };

  #clear(): void {
    this.machines.clear();
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }

  #start(machine: Machine, file: string, dataDir?: string): ChildProcess {
    const program = fileURLToPath(new URL(file, import.meta.url));
    const settings: Settings = { build: BUILD, dataDir, jobLog: this.jobLog, memberLog: this.memberLog };
    const child = machine.run(["--import", import.meta.resolve("tsx"), program], { SERVICE: JSON.stringify(settings) });
    this.#live.add(child);
    child.once("exit", () => this.#live.delete(child));
    return child;
  }
}

/** Sends a message to the client or a member, and waits for its reply. */
export function ask(child: ChildProcess, message: ClientMessage | ServiceMessage): Promise<unknown> {
  const reply = said(child, `the reply to ${message}`);
  child.send(message);
  return reply;
}

/** @param wanted - default: any message */
async function said(child: ChildProcess, what: string, wanted?: string): Promise<unknown> {
  const ended = once(child, "exit").then(([code, signal]) => {
    throw new Error(`${what}: the process ended with ${signal ?? code}`);
  });
  ended.catch(() => {});
  const next = async (): Promise<unknown> => {
    for await (const [message] of on(child, "message")) if (wanted === undefined || message === wanted) return message;
    return undefined;
  };
  return within(what, Promise.race([next(), ended]));
}

async function within<T>(what: string, step: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`not within ${STEP_MS / 1_000} s: ${what}`)), STEP_MS);
  });
  try {
    return await Promise.race([step, late]);
  } finally {
    clearTimeout(timer);
  }
}
