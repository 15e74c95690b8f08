import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Index } from "../../raft/index.ts";

/** A session's id: the index of the entry that opened it, which is unique within a log. */
export type SessionIndex = Index;

/** How many of a session's latest batches have their positions remembered, for lookups by receipt. */
export const SESSION_RECENT_MAX = 32;

/** What each replica knows of one session. */
export interface SessionRecord {
  /** Random digits by which the owner recognizes its session. */
  readonly key: string;
  /** The peer that opened the session. The leader ends it when this peer stays away. */
  readonly owner: PeerId;
  /** The number of the last batch that was applied. */
  last: number;
  /**
   * The positions of the last batches. Batch `n` is at `(n - 1) % SESSION_RECENT_MAX`, with the position of its last
   * command. The number is negative if one of its commands was rejected, and 0 if the state machine was halted.
   */
  readonly recent: number[];
}

/** The outcome of a batch, as far as a replica knows it. */
export type BatchOutcome =
  /** The batch was applied. `position` is undefined if that was too long ago. */
  | { readonly type: "applied"; readonly position: number | undefined; readonly isRejected: boolean }
  /** The batch's session ended before it, so it never will be applied. */
  | { readonly type: "never" }
  /** The batch may still be applied. */
  | { readonly type: "pending" }
  /** The session is unknown, or has been forgotten. */
  | { readonly type: "forgotten" };

const NO_SESSION = { session: 0, record: undefined };

/**
 * The sessions of a group. They are part of the replicated state, and only applied entries change them. Leaders keep at
 * most `LIMITS.sessionsMax` sessions open. The table remembers the same number of recently ended ones, so that an owner
 * that was disconnected can learn which of its batches were applied. A record takes at most about 300 bytes.
 */
export class SessionTable {
  /**
   * Open sessions are ordered by when they opened, and ended ones by when they ended. The order is part of the state.
   */
  readonly #open: Map<SessionIndex, SessionRecord>;
  readonly #ended: Map<SessionIndex, SessionRecord>;
  readonly #byKey = new Map<string, SessionIndex>();
  /** The session that was looked up last. The next batch nearly always belongs to the same one. */
  #latest: { readonly session: SessionIndex; readonly record: SessionRecord | undefined } = NO_SESSION;

  /** @param state - the sessions of a snapshot. The table owns them from now on */
  constructor(state?: {
    readonly open: Map<SessionIndex, SessionRecord>;
    readonly ended: Map<SessionIndex, SessionRecord>;
  }) {
    this.#open = state?.open ?? new Map();
    this.#ended = state?.ended ?? new Map();
    for (const [session, { key }] of this.#open) this.#byKey.set(key, session);
  }

  /** A copy that is unaffected by later changes to this table. */
  copy(): SessionTable {
    const open = new Map<SessionIndex, SessionRecord>();
    for (const [session, record] of this.#open) open.set(session, { ...record, recent: record.recent.slice() });
    // The records of ended sessions never change.
    return new SessionTable({ open, ended: new Map(this.#ended) });
  }

  /** The number of open sessions. */
  get size(): number {
    return this.#open.size;
  }
  /** Open sessions, in the order in which they opened. */
  get open(): ReadonlyMap<SessionIndex, Readonly<SessionRecord>> {
    return this.#open;
  }
  /** Ended sessions, in the order in which they ended. The oldest are forgotten. */
  get ended(): ReadonlyMap<SessionIndex, Readonly<SessionRecord>> {
    return this.#ended;
  }

  /** Opens a session. If the key is known, the request was sent twice, and the first one counts. */
  begin(index: SessionIndex, key: string, owner: PeerId): SessionIndex {
    const known = this.#byKey.get(key);
    if (known !== undefined) return known;
    this.#latest = NO_SESSION;
    this.#open.set(index, { key, owner, last: 0, recent: [] });
    this.#byKey.set(key, index);
    return index;
  }

  /**
   * Ends a session, so that none of its batches is applied from now on.
   *
   * @returns the number of its last batch, or undefined if it was not open
   */
  end(session: SessionIndex): number | undefined {
    const record = this.#open.get(session);
    if (record === undefined) return undefined;
    this.#latest = NO_SESSION;
    this.#open.delete(session);
    this.#byKey.delete(record.key);
    this.#ended.set(session, record);
    if (this.#ended.size > LIMITS.sessionsMax) this.#ended.delete(this.#ended.keys().next().value as SessionIndex);
    return record.last;
  }

  /**
   * Drops all sessions. Unlike `end`, this leaves the outcome of their later batches unknown, so their owners do not
   * send them again.
   */
  forgetAll(): void {
    this.#latest = NO_SESSION;
    this.#open.clear();
    this.#ended.clear();
    this.#byKey.clear();
  }

  /** The open session with this key. */
  indexOf(key: string): SessionIndex | undefined {
    return this.#byKey.get(key);
  }

  /** The number of the last batch that was applied; undefined if the session is not open. */
  lastOf(session: SessionIndex): number | undefined {
    return this.#open.get(session)?.last;
  }

  ownerOf(session: SessionIndex): PeerId | undefined {
    return this.#open.get(session)?.owner;
  }

  /**
   * Decides whether batch `number` of this session is applied now. If so, marks it as applied.
   *
   * `duplicate`: it was applied before. `unknown`: the session was never opened, or has ended. `gap`: an earlier number
   * is missing, which leaders prevent.
   */
  admit(session: SessionIndex, number: number): "apply" | "duplicate" | "unknown" | "gap" {
    const record = this.#recordOf(session);
    if (record === undefined) return "unknown";
    if (number <= record.last) return "duplicate";
    if (number !== record.last + 1) return "gap";
    record.last = number;
    record.recent[(number - 1) % SESSION_RECENT_MAX] = 0;
    return "apply";
  }

  /** Records the position of the last command of batch `number`, which was just admitted. */
  recordPosition(session: SessionIndex, number: number, position: number, isRejected: boolean): void {
    const record = this.#recordOf(session);
    if (record !== undefined) record.recent[(number - 1) % SESSION_RECENT_MAX] = isRejected ? -position : position;
  }

  /**
   * Like `admit` and `recordPosition` for the next `count` batches of an open session. Each had one command, and none
   * was rejected.
   */
  recordRepeats(session: SessionIndex, count: number, lastPosition: number): void {
    const record = this.#recordOf(session) as SessionRecord;
    record.last += count;
    for (let back = Math.min(count, SESSION_RECENT_MAX) - 1; back >= 0; back--)
      record.recent[(record.last - back - 1) % SESSION_RECENT_MAX] = lastPosition - back;
  }

  #recordOf(session: SessionIndex): SessionRecord | undefined {
    if (this.#latest.session !== session) this.#latest = { session, record: this.#open.get(session) };
    return this.#latest.record;
  }

  /** The outcome of a batch. `never` is final. The replica must have applied the opening of the session. */
  outcomeOf(session: SessionIndex, key: string, number: number): BatchOutcome {
    const isOpen = this.#open.has(session);
    const record = this.#open.get(session) ?? this.#ended.get(session);
    if (record?.key !== key) return { type: "forgotten" };
    if (number > record.last) return { type: isOpen ? "pending" : "never" };
    const place = number > record.last - SESSION_RECENT_MAX ? record.recent[(number - 1) % SESSION_RECENT_MAX] : 0;
    if (place === undefined || place === 0) return { type: "applied", position: undefined, isRejected: false };
    return { type: "applied", position: Math.abs(place), isRejected: place < 0 };
  }
}
