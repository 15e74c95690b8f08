import { type Env, type Scope, Slices } from "../../env/index.ts";

/**
 * Yields to the event loop between two slices.
 *
 * @returns false if the scope has closed, because closing waits for this work
 */
export async function nextTurn(scope: Scope, pauseMs = 0): Promise<boolean> {
  await scope.sleep(pauseMs).catch(() => {});
  return !scope.isClosed;
}

/** Runs asynchronous work in slices: after each step, `if (pause.isDue) await pause.take()`. */
export class Pause {
  readonly #env: Pick<Env, "after">;
  readonly #slices: Slices;
  readonly #signals: readonly (AbortSignal | undefined)[];

  /** @param signals - stop the work when they abort */
  constructor(env: Pick<Env, "clock" | "after">, ...signals: readonly (AbortSignal | undefined)[]) {
    this.#env = env;
    this.#signals = signals;
    this.#slices = new Slices(env.clock);
    this.#slices.start();
  }

  /** Counts a step. */
  get isDue(): boolean {
    return this.#slices.isOverAfter(1);
  }

  /**
   * Yields to the event loop.
   *
   * @throws the abort reason
   */
  async take(): Promise<void> {
    this.#slices.stop();
    await new Promise<void>((next) => this.#env.after(0, next));
    this.#throwIfAborted();
    this.#slices.start();
  }

  /**
   * Runs small steps until one reports that no work is left.
   *
   * @throws the abort reason
   */
  async run(step: () => boolean): Promise<void> {
    this.#throwIfAborted();
    while (!step()) if (this.isDue) await this.take();
  }

  #throwIfAborted(): void {
    for (const signal of this.#signals) signal?.throwIfAborted();
  }
}
