import { type Env, LinkedList, Slices } from "../env/index.ts";

/**
 * Shares one time slice per event-loop tick among all requests, so that no number of scans or watchers can starve the
 * member or its host.
 */
export class Pacer {
  readonly #env: Env;
  readonly #slices: Slices;
  readonly #waiting = new LinkedList<() => void>();
  #slice: "none" | "running" | "used" = "none";

  constructor(env: Env) {
    this.#env = env;
    this.#slices = new Slices(env.clock, { us: 10_000, share: 1, steps: 4_096 });
  }

  /**
   * Call it before each small piece of work.
   *
   * @returns a promise if that has to wait for a later slice
   */
  pause(): Promise<void> | undefined {
    if (this.#slice === "none") this.#startSlice();
    return this.#hasTimeLeft() ? undefined : new Promise((resolve) => this.#waiting.push(resolve));
  }

  #startSlice(): void {
    this.#slice = "running";
    this.#slices.start();
    this.#env.after(0, () => void this.#resumeWaiting());
  }

  #hasTimeLeft(): boolean {
    if (this.#slice === "running" && this.#slices.isOverAfter(1)) {
      this.#slice = "used";
      this.#slices.stop();
    }
    return this.#slice === "running";
  }

  async #resumeWaiting(): Promise<void> {
    this.#slice = "none";
    if (this.#waiting.size === 0) return;
    this.#startSlice();
    // Each `await` lets the resumed work run before the clock is read again.
    do await this.#waiting.shift()?.();
    while (this.#waiting.size > 0 && this.#hasTimeLeft());
  }
}
