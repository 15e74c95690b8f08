/**
 * The retries of one process take turns, so that only members compete for a hot row. That needs no log entry, and works
 * at version 1.
 */
export interface RetryTurn {
  readonly started: Promise<unknown>;
  readonly end: () => void;
}

export class RetryTurns {
  #last: Promise<unknown> = Promise.resolve();
  readonly #open = new Set<() => void>();

  next(): RetryTurn {
    const started = this.#last;
    let end = (): void => {};
    const ended = new Promise<void>((resolve) => {
      end = () => {
        this.#open.delete(end);
        resolve();
      };
    });
    this.#open.add(end);
    this.#last = started.then(() => ended);
    return { started, end };
  }

  /** Lets all waiting retries start. */
  endAll(): void {
    for (const end of this.#open) end();
  }
}
