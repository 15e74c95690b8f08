import { LIMITS } from "../../env/index.ts";
import type { Entry, Index, Raft } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

/** A follower that has not asked for this long has switched to another source. */
const GONE_AFTER_US = 3_000_000;
/**
 * A follower repeats a waiting request every second. One that arrives this soon after its answer was sent has crossed
 * that answer.
 */
const CROSSING_US = 1_000_000;

type Fetch = MemberFrame & { type: "fetch" };

/** The committed part of a member's log, for its followers. */
export interface CommittedLog {
  readonly commit: Index;
  /** The log starts after this index. */
  readonly begin: Index;
  /** The last index that the snapshot covers. */
  readonly snapshot: Index;
  /** The term of entry `index`. Undefined beyond the end. */
  termAt(index: Index): number | undefined;
  /** Committed entries after `after`, about `bytesMax` of them. */
  read(after: Index, bytesMax: number): readonly Entry[];
}

/** The committed part of a Raft log. */
export function committedLogOf(raft: Raft): CommittedLog {
  return {
    get commit() {
      return raft.commit;
    },
    get begin() {
      return raft.base.index;
    },
    get snapshot() {
      return raft.snapshot?.index ?? 0;
    },
    termAt: (index) => raft.termAt(index),
    read: (after, bytesMax) => {
      const upTo = Math.min(raft.commit, after + LIMITS.appendEntriesMax);
      return raft.entriesFrom(after + 1, upTo, bytesMax);
    },
  };
}

export interface LogServerOptions {
  readonly incarnation: IncarnationId;
  readonly log: CommittedLog;
  readonly nowUs: () => number;
  /** Called before this peer learns that entries after `after`, up to `upTo`, are committed. */
  readonly onServing: (connection: MemberConnection, after: Index, upTo: Index) => void;
  /** The number of followers that this member serves, voters not counted. A leader serves fewer. */
  readonly fetchersMax: () => number;
}

/** Sends committed entries to followers as soon as they are available. Each follower has one pending request. */
export class LogServer {
  readonly #options: LogServerOptions;
  readonly #waiting = new Map<MemberConnection, Fetch>();
  /** The followers of this member, with the time and the position of each one's last request. */
  readonly #fetchers = new Map<MemberConnection, { readonly askedUs: number; readonly after: Index }>();
  /** The last request of each follower that was answered only after a wait. */
  readonly #answered = new WeakMap<MemberConnection, { readonly question: Fetch; readonly atUs: number }>();

  constructor(options: LogServerOptions) {
    this.#options = options;
  }

  /** The number of followers, voters not counted. */
  get fetchers(): number {
    return this.#fetchers.size;
  }

  /** The index after which each of them needs the log. */
  get fetchedUpTo(): Index[] {
    return Array.from(this.#fetchers.values(), ({ after }) => after);
  }

  onFetch(connection: MemberConnection, question: Fetch): void {
    const { incarnation } = this.#options;
    if (question.incarnation !== incarnation || connection.status.incarnation !== incarnation) return;
    if (connection.status.role !== "voter" && !this.#tryTakeSlot(connection, question.after.index)) {
      this.#waiting.delete(connection);
      connection.send({ type: "fetch-refused", incarnation });
      return;
    }
    if (this.#hasCrossedAnswer(connection, question)) return;
    this.#waiting.set(connection, question);
    this.#answerFetchRequest(connection, question);
  }

  onDisconnected(connection: MemberConnection): void {
    this.#waiting.delete(connection);
    this.#fetchers.delete(connection);
  }

  /** A slow follower is reading again. */
  onDrain(connection: MemberConnection): void {
    const question = this.#waiting.get(connection);
    if (question !== undefined) this.#answerFetchRequest(connection, question);
  }

  /** The commit index advanced. */
  onCommit(): void {
    for (const [connection, question] of [...this.#waiting]) {
      this.#answerFetchRequest(connection, question);
      if (!this.#waiting.has(connection)) this.#answered.set(connection, { question, atUs: this.#options.nowUs() });
    }
  }

  #hasCrossedAnswer(connection: MemberConnection, { after, commit }: Fetch): boolean {
    const answered = this.#answered.get(connection);
    if (answered?.question.after.index !== after.index || answered.question.commit !== commit) return false;
    return this.#options.nowUs() - answered.atUs < CROSSING_US;
  }

  /** A follower keeps its slot unless there are too many, because a new leader serves fewer than it did before. */
  #tryTakeSlot(connection: MemberConnection, after: Index): boolean {
    const nowUs = this.#options.nowUs();
    const max = this.#options.fetchersMax();
    this.#fetchers.delete(connection);
    if (this.#fetchers.size >= max) {
      for (const [other, { askedUs }] of this.#fetchers)
        if (nowUs - askedUs > GONE_AFTER_US) this.#fetchers.delete(other);
    }
    if (this.#fetchers.size >= max) return false;
    this.#fetchers.set(connection, { askedUs: nowUs, after });
    return true;
  }

  #answerFetchRequest(connection: MemberConnection, { after, commit }: Fetch): void {
    const { log, incarnation } = this.#options;
    // A follower that does not read gets nothing more until it does.
    if (log.commit <= commit || connection.isSlow) return;
    // After a restart of all members, both logs may end in entries that are not committed yet. The follower's request
    // stays open until they are.
    if (log.commit < after.index) return;
    if (after.index < log.begin) {
      this.#waiting.delete(connection);
      connection.send({ type: "log-begins", incarnation, index: log.snapshot });
      return;
    }
    // The position is not in this log. Either this member lags, or the position was never committed. Without an answer
    // the follower asks another member.
    if (log.termAt(after.index) !== after.term) return;
    this.#waiting.delete(connection);
    const entries = log.read(after.index, LIMITS.fetchBytesMax);
    this.#options.onServing(connection, after.index, entries.at(-1)?.index ?? after.index);
    connection.send({ type: "entries", incarnation, prev: after, entries, commit: log.commit });
  }
}
