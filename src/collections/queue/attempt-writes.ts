interface QueuedReport {
  send: () => Promise<void>;
  readonly sent: Promise<void>;
}

/** The calls of `save` and `finish` of one attempt. They are sent one at a time, so that one which has to wait for room is not overtaken. */
export class AttemptWrites {
  /** Resolves once all calls so far have ended. Undefined if they have. */
  #last: Promise<void> | undefined;
  /** The last call, while it is a progress report that has not started. */
  #report: QueuedReport | undefined;
  /** The open calls whose failure fails the attempt. */
  readonly #decisive = new Set<Promise<unknown>>();

  /** Adds a call that carries writes, or ends the job. */
  add<T>(send: () => Promise<T>): Promise<T> {
    const sent = this.#enqueue(send);
    const forget = (): boolean => this.#decisive.delete(sent);
    this.#decisive.add(sent);
    sent.then(forget, forget);
    return sent;
  }

  /** Adds a progress report without writes. It replaces one that is still queued, and shares its outcome. */
  report(send: () => Promise<void>): Promise<void> {
    if (this.#last === undefined) return this.#enqueue(send);
    if (this.#report !== undefined) return Object.assign(this.#report, { send }).sent;
    const report: QueuedReport = {
      send,
      sent: this.#enqueue(() => {
        if (this.#report === report) this.#report = undefined;
        return report.send();
      }),
    };
    this.#report = report;
    return report.sent;
  }

  /** Waits for the open calls. @throws the first error of those that were passed to `add` */
  async confirm(): Promise<void> {
    await Promise.all(this.#decisive);
    await this.settle();
  }

  /** Waits until no call is open. */
  async settle(): Promise<void> {
    while (this.#last !== undefined) await this.#last;
  }

  #enqueue<T>(send: () => Promise<T>): Promise<T> {
    this.#report = undefined;
    const sent = this.#last === undefined ? send() : this.#last.then(send);
    const onEnded = (): void => {
      if (this.#last === last) this.#last = undefined;
    };
    const last = sent.then(onEnded, onEnded);
    this.#last = last;
    return sent;
  }
}
