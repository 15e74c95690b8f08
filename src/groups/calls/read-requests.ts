import { LIMITS, type MosaikError, mosaikError, queueMicrotask } from "../../env/index.ts";
import type { Index } from "../../raft/index.ts";
import { type CallDeadline, endUsOf } from "./default-timeout.ts";
import { DEFAULT_NO_LEADER_REASON, type NoLeaderReason } from "./proposer-errors.ts";

/** A strong read that waits for its index. */
export interface ReadWaiter extends CallDeadline {
  /** The local replica has applied the index. The read runs next, but not within this call. */
  onReady(): void;
  onFailed(error: MosaikError): void;
}

/**
 * This node's strong reads, as in section 6.4 of Ongaro's thesis. Reads from one event-loop tick share a request to the
 * leader. A read never joins a request that was sent before it started, and request IDs are never reused, so an old
 * response cannot confirm a new read.
 */
export class ReadRequests {
  readonly #nowUs: () => number;
  readonly #offline: () => NoLeaderReason;
  /** The local replica's last applied index. */
  readonly #applied: () => Index;
  #ask: ((request: number) => void) | undefined;
  #gathering: ReadWaiter[] = [];
  #isScheduled = false;
  #nextRequest = 1;
  readonly #asked = new Map<number, ReadWaiter[]>();
  #confirmed: { readonly index: Index; readonly waiters: ReadWaiter[] }[] = [];
  #count = 0;
  #closed: MosaikError | undefined;

  /** @param offline - explains why there is no leader */
  constructor(
    nowUs: () => number,
    applied: () => Index,
    offline: () => NoLeaderReason = () => DEFAULT_NO_LEADER_REASON,
  ) {
    this.#offline = offline;
    this.#nowUs = nowUs;
    this.#applied = applied;
  }

  get pending(): number {
    return this.#count;
  }

  /**
   * Adds a read.
   *
   * @throws `overloaded`; after `close`, its error
   */
  add(waiter: ReadWaiter): void {
    if (this.#closed !== undefined) throw this.#closed;
    if (this.#count >= LIMITS.readsMax) {
      throw mosaikError("overloaded", "too many strong reads are waiting for a leader", { hidden: { rejected: [] } });
    }
    this.#count++;
    this.#gathering.push(waiter);
    this.#scheduleReadRequest();
  }

  /** Called when the leader has changed. Reads that are not confirmed yet are requested again, under new ids. */
  setRoute(ask: ((request: number) => void) | undefined): void {
    this.#ask = ask;
    for (const waiters of this.#asked.values()) this.#gathering.push(...waiters);
    this.#asked.clear();
    this.#scheduleReadRequest();
  }

  onReply(request: number, index: Index | undefined): void {
    const waiters = this.#asked.get(request);
    if (waiters === undefined) return;
    this.#asked.delete(request);
    if (index === undefined) {
      // The request is repeated on the next tick or to the next leader.
      this.#gathering.push(...waiters);
    } else if (index <= this.#applied()) {
      this.#resolveReads(waiters);
    } else {
      this.#confirmed.push({ index, waiters });
    }
  }

  /** Called when the local replica has applied entries. */
  onApplied(): void {
    if (this.#confirmed.length === 0) return;
    const index = this.#applied();
    const ready = this.#confirmed.filter((batch) => batch.index <= index);
    if (ready.length === 0) return;
    this.#confirmed = this.#confirmed.filter((batch) => batch.index > index);
    for (const { waiters } of ready) this.#resolveReads(waiters);
  }

  /** Called when another log replaces the one in which reads were confirmed. All reads are requested again. */
  forget(): void {
    for (const { waiters } of this.#confirmed) this.#gathering.push(...waiters);
    for (const waiters of this.#asked.values()) this.#gathering.push(...waiters);
    this.#confirmed = [];
    this.#asked.clear();
    this.#scheduleReadRequest();
  }

  /** Called every tick while reads are pending. Ends reads that are past their deadline. */
  sweep(waitedUntilUs = Number.NEGATIVE_INFINITY): void {
    if (this.#count === 0) return;
    const now = this.#nowUs();
    const keep = (waiter: ReadWaiter): boolean => {
      if (now < endUsOf(waiter, waitedUntilUs)) return true;
      this.#count--;
      waiter.onFailed(unconfirmed(this.#offline()));
      return false;
    };
    this.#filterReads(keep);
    this.#scheduleReadRequest();
  }

  remove(waiter: ReadWaiter): boolean {
    const before = this.#count;
    this.#filterReads((other) => {
      if (other !== waiter) return true;
      this.#count--;
      return false;
    });
    return this.#count < before;
  }

  /** Ends all reads with this error, and later ones too. */
  close(error: MosaikError): void {
    this.#closed ??= error;
    this.failAll(error);
  }

  /** Fails the pending reads, but no later ones. */
  failAll(error: MosaikError): void {
    const all = [
      ...this.#gathering,
      ...[...this.#asked.values()].flat(),
      ...this.#confirmed.flatMap(({ waiters }) => waiters),
    ];
    this.#gathering = [];
    this.#asked.clear();
    this.#confirmed = [];
    this.#count = 0;
    for (const waiter of all) waiter.onFailed(error);
  }

  /**
   * Removes reads. A request that no read waits for is forgotten, so that memory does not grow if a leader never
   * answers.
   */
  #filterReads(isKept: (waiter: ReadWaiter) => boolean): void {
    this.#gathering = this.#gathering.filter(isKept);
    for (const [request, waiters] of [...this.#asked]) {
      const kept = waiters.filter(isKept);
      if (kept.length === 0) this.#asked.delete(request);
      else this.#asked.set(request, kept);
    }
    this.#confirmed = this.#confirmed
      .map(({ index, waiters }) => ({ index, waiters: waiters.filter(isKept) }))
      .filter(({ waiters }) => waiters.length > 0);
  }

  #resolveReads(waiters: readonly ReadWaiter[]): void {
    this.#count -= waiters.length;
    for (const waiter of waiters) waiter.onReady();
  }

  #scheduleReadRequest(): void {
    if (this.#isScheduled || this.#ask === undefined || this.#gathering.length === 0) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      if (this.#ask === undefined || this.#gathering.length === 0) return;
      const request = this.#nextRequest++;
      this.#asked.set(request, this.#gathering);
      this.#gathering = [];
      this.#ask(request);
    });
  }
}

/** The leader's side of strong reads: tracks which members await a reply. The IDs passed to Raft are never reused. */
export class ReadServer {
  #nextId = 1;
  readonly #replies = new Map<number, (index: Index | undefined) => void>();

  /**
   * Registers a read.
   *
   * @returns its id for Raft, or undefined if too many reads of all members wait
   */
  register(reply: (index: Index | undefined) => void): number | undefined {
    if (this.#replies.size >= LIMITS.readsMax) return undefined;
    const id = this.#nextId++;
    this.#replies.set(id, reply);
    return id;
  }

  answer(id: number, index: Index | undefined): void {
    const reply = this.#replies.get(id);
    this.#replies.delete(id);
    reply?.(index);
  }

  /** Called when leadership is lost. All members that still wait must ask again, elsewhere. */
  refuseAll(): void {
    const replies = [...this.#replies.values()];
    this.#replies.clear();
    for (const reply of replies) reply(undefined);
  }
}

function unconfirmed({ state, reason, isCatchingUp }: NoLeaderReason): MosaikError {
  const what = isCatchingUp === true ? "the read was not answered" : "no leader confirmed the read";
  return mosaikError("group-offline", `${what} before the deadline: ${reason}`, {
    details: { state },
    hidden: { rejected: [] },
  });
}
