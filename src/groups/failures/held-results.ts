import type { CommandPlace } from "../log/failure-records.ts";

/**
 * Holds back the results of all commands after a failed one until the log records the failure. Until then a new leader
 * may still apply the command, which would change all later results.
 */
export class HeldResults {
  /** Results and the failed commands that they wait for, in log order. */
  #queue: ((() => void) | Failure)[] = [];
  readonly #open = new Map<string, Failure>();

  /** A command failed. Later results wait for `end`. */
  begin(place: CommandPlace): void {
    const key = keyOf(place);
    if (this.#open.has(key)) return;
    const failure = { isRecorded: false };
    this.#open.set(key, failure);
    this.#queue.push(failure);
  }

  /** The log now records the failed command. */
  end(place: CommandPlace): void {
    const key = keyOf(place);
    const failure = this.#open.get(key);
    if (failure === undefined) return;
    this.#open.delete(key);
    failure.isRecorded = true;
    const next = this.#queue.findIndex((item) => typeof item !== "function" && !item.isRecorded);
    for (const item of this.#queue.splice(0, next < 0 ? this.#queue.length : next))
      if (typeof item === "function") item();
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0;
  }

  /** Delivers a result, immediately if no failure is pending. */
  deliver(deliver: () => void): void {
    if (this.isEmpty) deliver();
    else this.#queue.push(deliver);
  }

  /** The state was replaced. Its session table shows what happened to the commands. */
  clear(): void {
    this.#queue = [];
    this.#open.clear();
  }
}

interface Failure {
  isRecorded: boolean;
}

export function keyOf({ index, ordinal }: CommandPlace): string {
  return `${index}/${ordinal}`;
}
