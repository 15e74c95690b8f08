// Reads and writes travel in separate requests, so a read could overtake a write that was made before it.
import { type ClientEnv, nowMs } from "./waits.ts";

/**
 * A write that is open until `endMs` at most, because in workerd it stops with the request that made it. Or a read,
 * which has a `resume`.
 */
type Entry = Readonly<{ endMs: number; resume?: () => void }>;

/** By collection, a client's writes that have no outcome yet, and the reads that wait for them. */
export class OpenWrites {
  readonly #env: ClientEnv;
  readonly #queues = new Map<string, Set<Entry>>();

  constructor(env: ClientEnv) {
    this.#env = env;
  }

  add(name: string, written: Promise<unknown>, timeoutMs: number): void {
    const entry = { endMs: nowMs(this.#env) + timeoutMs };
    const queue = this.#queues.get(name) ?? new Set();
    this.#queues.set(name, queue.add(entry));
    const end = (): void => {
      if (queue.delete(entry)) this.#advance(queue);
    };
    written.then(end, end);
  }

  /** Resolves when the writes that are open now have ended. Undefined if there are none. */
  ended(name: string): Promise<void> | undefined {
    const queue = this.#queues.get(name);
    if (!queue || !this.#advance(queue)) return undefined;
    return new Promise((resume) => queue.add({ endMs: 0, resume }));
  }

  /**
   * Resumes the reads that no write precedes, together, so that they share a request.
   *
   * @returns whether a write is open
   */
  #advance(queue: Set<Entry>): boolean {
    for (const entry of queue) {
      if (entry.endMs > nowMs(this.#env)) return true;
      queue.delete(entry);
      entry.resume?.();
    }
    return false;
  }
}
