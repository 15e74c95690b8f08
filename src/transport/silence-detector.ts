import { alignedDelayMs, type Env, type Timer } from "../env/index.ts";
import type { Link } from "../wire/index.ts";

/**
 * Measures how long relays or connections have been silent. It counts checks rather than time, so a process that was
 * blocked does not blame its peers. Its owner decides what is expected to answer, and how to react.
 */
export class SilenceDetector<Subject> {
  readonly #env: Env;
  readonly #onCheck: () => void;
  readonly #intervalMs: number;
  readonly #receivedBytes = new WeakMap<Link, number>();
  #quietChecks = new Map<Subject, number>();
  #timer: Timer | undefined;

  constructor(env: Env, onCheck: () => void, intervalMs = 500) {
    this.#env = env;
    this.#onCheck = onCheck;
    this.#intervalMs = intervalMs;
  }

  /** Schedules one call of `onCheck`, unless one is already scheduled. */
  scheduleCheck(): void {
    this.#timer ??= this.#env.after(alignedDelayMs(this.#env.clock, this.#intervalMs), () => {
      this.#timer = undefined;
      this.#onCheck();
    });
  }

  cancelCheck(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** @returns true if the link is new, or has received a byte since the last call */
  pollLink(link: Link): boolean {
    const before = this.#receivedBytes.get(link);
    this.#receivedBytes.set(link, link.receivedBytes);
    return link.receivedBytes !== before;
  }

  /** Counts a check in which these subjects were quiet, and resets all others. */
  countCheck(quiet: readonly Subject[]): void {
    this.#quietChecks = new Map(quiet.map((subject) => [subject, this.quietChecksOf(subject) + 1]));
  }

  /** The number of consecutive checks in which the subject was quiet. */
  quietChecksOf(subject: Subject): number {
    return this.#quietChecks.get(subject) ?? 0;
  }

  reset(subject: Subject): void {
    this.#quietChecks.delete(subject);
  }
}
