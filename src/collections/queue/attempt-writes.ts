import { deferred, LIMITS, mosaikError } from "../../env/index.ts";

interface QueuedReport {
  send: () => Promise<void>;
  readonly sent: Promise<void>;
}

/**
 * Orders the `save` and `finish` calls of one attempt. A handler need not await them, and each is a transaction that is
 * retried after a conflict or under backpressure, so a later call could otherwise overtake an earlier one.
 *
 * A call starts only when all earlier ones have settled (`#last`), with two shortcuts:
 *
 * - A `save` with writes starts as soon as the one right before it is *underway* (`#underway`): the node has accepted
 *   that one for sending, and it has read nothing, so it cannot conflict.
 * - A progress report, which is a `save` without writes, replaces a report that is still queued (`#report`).
 *
 * Both fields describe only the newest call, so `#enqueue` clears them, and at most one is set. `#decisive` does not
 * affect the order. It holds the pending calls other than reports, for `confirm`.
 *
 * For example, a handler calls `save(1)`, `save(2)`, `save(3)` and `finish` without awaiting them. 1 is sent
 * immediately, 3 replaces 2 and is sent once 1 has settled, and `finish` goes last.
 */
export class AttemptWrites {
  /** Resolves once all calls so far have ended. Undefined if they have. */
  #last: Promise<void> | undefined;
  /** The last call, while it is a progress report that has not started. */
  #report: QueuedReport | undefined;
  /** Set while the last call is a `save` with writes. Resolves once it is underway, or has ended. */
  #underway: Promise<void> | undefined;
  /** The open calls whose failure fails the attempt. */
  readonly #decisive = new Set<Promise<unknown>>();

  /**
   * Queues a `save` with writes.
   *
   * @param send - performs the save, and calls `onUnderway` once the next `save` can start without overtaking it
   */
  save(send: (onUnderway: () => void) => Promise<void>): Promise<void> {
    if (this.#decisive.size >= LIMITS.jobOpenSavesMax) {
      const text = `this job already has ${LIMITS.jobOpenSavesMax} open calls of \`save\` with writes: await them`;
      throw mosaikError("overloaded", text, { outcome: "not-applied", hidden: { rejected: [] } });
    }
    const { promise: underway, resolve: onUnderway } = deferred();
    const sent = this.add(() => send(onUnderway), this.#underway);
    sent.then(onUnderway, onUnderway);
    this.#underway = underway;
    return sent;
  }

  /**
   * Adds a call whose failure fails the attempt.
   *
   * @param after - what it waits for. By default, the end of all earlier calls
   */
  add<T>(send: () => Promise<T>, after?: Promise<void>): Promise<T> {
    const sent = this.#enqueue(send, after);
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

  /**
   * Waits for the open calls.
   *
   * @throws the first error of those that were passed to `add`
   */
  async confirm(): Promise<void> {
    await Promise.all(this.#decisive);
    await this.settle();
  }

  /** Waits until no call is open. */
  async settle(): Promise<void> {
    while (this.#last !== undefined) await this.#last;
  }

  #enqueue<T>(send: () => Promise<T>, after?: Promise<void>): Promise<T> {
    this.#report = undefined;
    this.#underway = undefined;
    const earlier = this.#last;
    const sent = earlier === undefined ? send() : (after ?? earlier).then(() => send());
    const onEnded = (): void => {
      if (this.#last === last) this.#last = undefined;
    };
    const last = (after === undefined ? sent : Promise.allSettled([earlier, sent])).then(onEnded, onEnded);
    this.#last = last;
    return sent;
  }
}
