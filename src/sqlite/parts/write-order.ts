/**
 * Keeps a process's writes in order: while one is sent in parts, later ones wait until it has ended, because it may
 * have to start over.
 */
import { type MosaikError, mosaikError } from "../../env/index.ts";
import type { OpenCall } from "../open-calls.ts";
import { needsParts } from "./send-in-parts.ts";

const WAITING_BYTES_MAX = 128 * 1_024 * 1_024;
const NO_COMMAND = new Uint8Array(0);

interface Waiting {
  readonly bytes: number;
  readonly start: () => void;
}

export class WriteOrder {
  readonly #waiting = new Set<Waiting>();
  #waitingBytes = 0;
  #isSendingParts = false;
  readonly #activity: () => string;

  /** @param lockWaitText - defined while the writer lock holds this process's writes up */
  constructor(lockWaitText: () => string | undefined) {
    this.#activity = () => lockWaitText() ?? "the call waited for an earlier large write of this process";
  }

  /**
   * Calls `send` in the command's turn.
   *
   * @throws `overloaded`
   */
  run<T>(call: OpenCall, command: Uint8Array, send: () => Promise<T>): Promise<T> {
    if (!this.#isSendingParts) return this.#start(command, send);
    if (this.#waitingBytes + command.length > WAITING_BYTES_MAX) return Promise.reject(overloaded());
    return new Promise((resolve, reject) => {
      const write = { bytes: command.length, start: (): void => resolve(this.#start(command, send)) };
      this.#waiting.add(write);
      this.#waitingBytes += write.bytes;
      call.activity = this.#activity;
      call.onEnd((cause) => this.#remove(write) && reject(cause));
    });
  }

  /** Resolves once all earlier writes have had their turn. */
  afterEarlier(call: OpenCall): Promise<void> {
    return this.run(call, NO_COMMAND, () => Promise.resolve());
  }

  #start<T>(command: Uint8Array, send: () => Promise<T>): Promise<T> {
    if (!needsParts(command)) return send();
    this.#isSendingParts = true;
    return send().finally(() => this.#resume());
  }

  #resume(): void {
    this.#isSendingParts = false;
    for (const write of this.#waiting) {
      this.#remove(write);
      write.start();
      if (this.#isSendingParts) return;
    }
  }

  #remove(write: Waiting): boolean {
    if (!this.#waiting.delete(write)) return false;
    this.#waitingBytes -= write.bytes;
    return true;
  }
}

function overloaded(): MosaikError {
  const text = "this node has too many large writes in flight: wait for some to finish, then retry";
  return mosaikError("overloaded", text, { outcome: "not-applied", hidden: { rejected: [] } });
}
