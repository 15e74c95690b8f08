import type { PeerId } from "../../identity/index.ts";
import type { Entry } from "../../raft/index.ts";
import {
  decodeRun,
  decodeSession,
  decodeSessionEnd,
  ENTRY_COMMANDS,
  ENTRY_SESSION,
  ENTRY_SESSION_END,
} from "../log/entry-codec.ts";
import type { SessionIndex, SessionTable } from "../log/session-table.ts";

interface Opening {
  readonly key: string;
  readonly owner: PeerId;
}

/**
 * The sessions according to the leader's log, including unapplied entries. This lets the leader append a session's
 * batches without gaps or duplicates, and none after the session's end, whichever leader received them before.
 */
export class AppendedSessions {
  readonly #replica: { readonly sessions: SessionTable };
  readonly #last = new Map<SessionIndex, number>();
  readonly #openings = new Map<SessionIndex, Opening>();
  readonly #keys = new Map<string, SessionIndex>();
  readonly #ended = new Set<SessionIndex>();

  /** @param tail - the entries that were not applied at the election */
  constructor(replica: { readonly sessions: SessionTable }, tail: readonly Entry[]) {
    this.#replica = replica;
    for (const entry of tail) this.record(entry);
  }

  /** Not cached, because a rebuilt or fetched state has a different table. */
  get #appliedSessions(): SessionTable {
    return this.#replica.sessions;
  }

  /** The number of sessions that are open once the whole log is applied. */
  get size(): number {
    this.#forgetApplied();
    return this.#appliedSessions.size + this.#openings.size - this.#ended.size;
  }

  /** Finds a session that is open, or will be once its opening commits. */
  indexOf(key: string): SessionIndex | undefined {
    const session = this.#appliedSessions.indexOf(key) ?? this.#keys.get(key);
    return session === undefined || this.#ended.has(session) ? undefined : session;
  }

  ownerOf(session: SessionIndex): PeerId | undefined {
    return this.#appliedSessions.ownerOf(session) ?? this.#openings.get(session)?.owner;
  }

  /** The sessions of a peer that are open once the whole log is applied. */
  ownedBy(owner: PeerId): readonly SessionIndex[] {
    const all = [...this.#appliedSessions.open.keys(), ...this.#openings.keys()];
    return all.filter((session) => this.ownerOf(session) === owner && this.lastOf(session) !== undefined);
  }

  /** The number of the session's last batch in the log. Undefined if the session is unknown or has ended. */
  lastOf(session: SessionIndex): number | undefined {
    if (this.#ended.size > 0 && this.#ended.has(session)) return undefined;
    const applied = this.#appliedSessions.lastOf(session);
    const appended = this.#last.get(session);
    if (appended === undefined) return applied;
    return applied === undefined ? appended : Math.max(applied, appended);
  }

  /** Updates the sessions for a log entry. */
  record(entry: Entry): void {
    if (entry.kind === ENTRY_SESSION) {
      const { key, owner } = decodeSession(entry.data);
      if (this.indexOf(key) === undefined) this.begin(entry.index, key, owner);
    } else if (entry.kind === ENTRY_SESSION_END) {
      for (const session of decodeSessionEnd(entry.data)) this.end(session);
    } else if (entry.kind === ENTRY_COMMANDS) {
      const { session, number, batches } = decodeRun(entry.data);
      this.advance(session, number + batches.length - 1);
    }
  }

  /** Records batches that this leader has just appended. */
  advance(session: SessionIndex, number: number): void {
    const last = this.lastOf(session);
    if (last !== undefined && number > last) this.#last.set(session, number);
  }

  begin(index: SessionIndex, key: string, owner: PeerId): void {
    this.#openings.set(index, { key, owner });
    this.#keys.set(key, index);
    this.#last.set(index, 0);
  }

  end(session: SessionIndex): void {
    if (this.lastOf(session) === undefined) return;
    this.#ended.add(session);
    this.#last.delete(session);
  }

  /** Forgets openings and ends that the applied table knows by now. */
  #forgetApplied(): void {
    for (const session of [...this.#openings.keys()]) {
      if (!this.#appliedSessions.open.has(session) && !this.#appliedSessions.ended.has(session)) continue;
      this.#keys.delete((this.#openings.get(session) as Opening).key);
      this.#openings.delete(session);
    }
    for (const session of [...this.#ended]) {
      if (this.#openings.has(session) || this.#appliedSessions.open.has(session)) continue;
      this.#ended.delete(session);
    }
  }
}
