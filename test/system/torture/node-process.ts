import { Child } from "../../support/launcher.ts";
import type { Answers, Listening, MemberInit, Question } from "./protocol.ts";

const ANSWER_TIMEOUT_MS = 40_000;
const START_TIMEOUT_MS = 30_000;
const EXIT_TIMEOUT_MS = 10_000;

/** A member's process ended unexpectedly, or did not end cleanly after `close`. */
export interface Crash {
  readonly member: number;
  readonly status: string;
}

/** A member across its restarts: its settings, and its present process. */
export class NodeProcess {
  readonly number: number;
  readonly init: MemberInit;
  readonly crashes: Crash[] = [];
  readonly #script: string;
  readonly #logFile: string;
  #child: Child | undefined;
  #peer = "";
  /** True once the harness ends the process, so that its end is expected. */
  #isDoomed = false;
  #isFrozen = false;

  constructor(number: number, script: string, init: MemberInit, logFile: string) {
    this.number = number;
    this.init = init;
    this.#script = script;
    this.#logFile = logFile;
  }

  get isUp(): boolean {
    return this.#child?.isAlive === true;
  }
  /** True once the process has answered for the first time. */
  get isListening(): boolean {
    return this.isUp && this.peer !== "";
  }
  get isFrozen(): boolean {
    return this.#isFrozen;
  }
  get pid(): number | undefined {
    return this.isUp ? this.#child?.process.pid : undefined;
  }
  get peer(): string {
    return this.#peer;
  }

  async start(): Promise<void> {
    if (this.isUp) return;
    this.#isDoomed = false;
    this.#peer = "";
    const args = [this.#script, JSON.stringify(this.init)];
    const child = Child.node(`member ${this.number}`, args, { output: { file: this.#logFile } });
    this.#child = child;
    void child.ended.then((status) => {
      if (!this.#isDoomed) this.crashes.push({ member: this.number, status });
    });
    try {
      this.#peer = (await child.message<Listening>("start", START_TIMEOUT_MS, ({ type }) => type === "listening")).peer;
    } catch (error) {
      // An early exit is recorded as a crash, or was intended.
      if (child.isAlive) throw error;
    }
  }

  /** Kills the process with `kill -9`. */
  async kill(): Promise<void> {
    this.#isDoomed = true;
    this.#isFrozen = false;
    await this.#child?.kill();
  }

  /** Closes the network gracefully. The process must then end with code 0, because nothing keeps it running. */
  async stop(): Promise<void> {
    this.#isDoomed = true;
    const child = this.#child;
    if (child?.isAlive !== true) return;
    // The process may end before its reply is read.
    await this.ask({ ask: "close" }).catch(() => undefined);
    const status = (await child.endsWithin(EXIT_TIMEOUT_MS)) ? await child.ended : "still running";
    if (status !== "exit 0") this.crashes.push({ member: this.number, status: `${status} after close` });
  }

  /** Freezes the process with SIGSTOP. */
  freeze(): void {
    this.#isFrozen = this.#child?.signal("SIGSTOP") === true;
  }

  thaw(): void {
    if (this.#isFrozen) this.#child?.signal("SIGCONT");
    this.#isFrozen = false;
  }

  ask<Q extends Question>(question: Q): Promise<Answers[Q["ask"]]> {
    if (!this.isUp || this.#child === undefined) return Promise.reject(new Error(`member ${this.number} is down`));
    return this.#child.call(question, ANSWER_TIMEOUT_MS);
  }
}
