import { ENTRY_NOOP, type Index, type Raft } from "../../raft/index.ts";
import { ENTRY_GENESIS, ENTRY_OPEN, ENTRY_VERSION, votersOf } from "../log/entry-codec.ts";

/** Entries of these kinds acknowledge nothing to the application. */
const IDLE_KINDS: ReadonlySet<number> = new Set([ENTRY_NOOP, ENTRY_GENESIS, ENTRY_OPEN, ENTRY_VERSION]);

/**
 * Tracks whether a log has more than a single initial member writes automatically: a session, a command or a second
 * voter, committed or not. A used log stays used, because others may know of an entry that was truncated here. A log
 * that starts with a snapshot counts as used.
 */
export class LogUse {
  #isUsed = false;
  #seen: Index = 0;

  isUsed(raft: Pick<Raft, "base" | "last" | "entriesFrom">): boolean {
    this.#isUsed ||= raft.base.index > 0;
    if (this.#isUsed) return true;
    const { index } = raft.last;
    const entries = raft.entriesFrom(this.#seen + 1, index, Number.MAX_SAFE_INTEGER);
    this.#seen = index;
    this.#isUsed = entries.some((entry) => !IDLE_KINDS.has(entry.kind) || (votersOf(entry)?.length ?? 1) !== 1);
    return this.#isUsed;
  }
}
