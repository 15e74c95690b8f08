import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Child } from "../../support/launcher.ts";
import type { ClientMessage } from "./client.ts";
import { type Machine, Machines } from "./machines.ts";
import type { ServiceMessage } from "./service.ts";

/** A step that takes longer would need an operator. */
const STEP_MS = 60_000;
const BUILD = fileURLToPath(new URL("../../../dist/index.js", import.meta.url));
const SIGNALS = ["SIGINT", "SIGTERM"] as const;

/** The settings that differ between hosts. */
export interface Pod {
  /** Default: the service's name. */
  readonly bootstrap?: readonly string[];
  readonly formation?: "never" | number;
  readonly hasSecondGroup?: boolean;
}

/** What the programs get in the variable `SERVICE`. */
export interface Settings extends Pod {
  readonly build: string;
  readonly dataDir?: string | undefined;
  /** If set, the client adds jobs, and the members append a line to this file for each start of a handler. */
  readonly jobLog?: string | undefined;
  /** If set, each member writes while it is ready, and appends `ready MEMBER INCARNATION` and `wrote MEMBER NUMBER` to this file. */
  readonly memberLog?: string | undefined;
}

export interface Member {
  readonly machine: Machine;
  readonly process: Child;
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
  /** Applies to the next process that starts on the host. */
  readonly pods = new Map<Machine, Pod>();
  readonly jobLog: string | undefined;
  readonly memberLog: string | undefined;
  readonly #isDurable: boolean;
  readonly #children: Child[] = [];

  constructor({ isDurable, hasJobs = false, hasMemberLog = false }: ClusterOptions) {
    this.#isDurable = isDurable;
    this.jobLog = hasJobs ? join(this.#folder, "jobs") : undefined;
    this.memberLog = hasMemberLog ? join(this.#folder, "members") : undefined;
    for (const signal of SIGNALS) process.on(signal, this.#onSignal);
  }

  /** Starts a member on each host concurrently, and waits until all are ready. @param onJoined - called once all have called `join` */
  async startMembers(machines: readonly Machine[], what: string, onJoined?: () => unknown): Promise<Member[]> {
    const members = this.launchMembers(machines);
    const allSaid = (message: string) =>
      Promise.all(members.map(({ process }) => process.message(what, STEP_MS, (said) => said === message)));
    await Promise.all([allSaid("joined").then(onJoined), allSaid("ready")]);
    return members;
  }

  /** Starts a member on each host, without waiting for it. */
  launchMembers(machines: readonly Machine[]): Member[] {
    return machines.map((machine) => {
      const dataDir = this.#isDurable ? join(this.#folder, machine.address) : undefined;
      return { machine, process: this.#start(machine, "service.ts", { ...this.pods.get(machine), dataDir }) };
    });
  }

  async untilReady(members: readonly Member[], what: string): Promise<void> {
    await Promise.all(members.map(({ process }) => process.message(what, STEP_MS, (said) => said === "ready")));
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
    const stops = members.map(async ({ machine: { address }, process }) => {
      if (!process.signal("SIGTERM")) throw new Error(`${address} ended before SIGTERM (${await process.ended})`);
      if (!(await process.endsWithin(STEP_MS))) throw new Error(`${address} did not exit within ${STEP_MS} ms`);
    });
    await Promise.all(stops);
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

  async startClient(pod: Pod = {}): Promise<Child> {
    const client = this.#start(this.machines.add("client"), "client.ts", pod);
    await client.message("the client's start", STEP_MS);
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const signal of SIGNALS) process.off(signal, this.#onSignal);
    await Promise.all(this.#children.map((child) => child.kill()));
    this.#clear();
  }

  /** Members end with this process, but namespaces would stay. npm passes the signal on, and this second one must not interrupt the cleanup. */
  readonly #onSignal = (): void => {
    for (const child of this.#children) child.signal("SIGKILL");
    this.#clear();
    process.exit(1);
  };

  #clear(): void {
    this.machines.clear();
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }

  #start(machine: Machine, file: string, own: Partial<Settings>): Child {
    const program = fileURLToPath(new URL(file, import.meta.url));
    const settings: Settings = { ...own, build: BUILD, jobLog: this.jobLog, memberLog: this.memberLog };
    const child = machine.run(["--import", import.meta.resolve("tsx"), program], { SERVICE: JSON.stringify(settings) });
    this.#children.push(child);
    return child;
  }
}

/** Sends a message to the client or a member, and waits for its reply. */
export function ask(child: Child, message: ClientMessage | ServiceMessage): Promise<unknown> {
  child.send(message);
  return child.message(`the reply to ${message}`, STEP_MS);
}
