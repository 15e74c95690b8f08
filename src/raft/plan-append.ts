import { assert } from "../env/index.ts";
import type { Log } from "./log.ts";
import type { AppendRequest, Entry, Index, LogPosition } from "./types.ts";

/** Entries that follow `prev`, and the highest term that they may have. */
type Slice = Pick<AppendRequest, "term" | "prev" | "entries">;

/** The changes that a follower must make to its log to accept an append. */
export type AppendPlan =
  /** No correct leader sends such an append. */
  | { readonly type: "malformed" }
  /** The logs differ at `prev`. They may agree at `hint`. */
  | { readonly type: "conflict"; readonly hint: LogPosition }
  /** The logs match up to `matched` once the log is truncated and the missing entries are appended. */
  | {
      readonly type: "fits";
      readonly matched: Index;
      readonly truncateFrom: Index | undefined;
      readonly missing: readonly Entry[];
    };

/**
 * Compares an append with a follower's log, without changing it (Raft paper, figure 2, "AppendEntries", 2 to 4).
 *
 * The log is truncated only at the first entry that differs, because a delayed append must not remove entries that a
 * newer one added.
 *
 * @param commit - the commit index; a leader that contradicts committed entries breaks an invariant
 */
export function planAppend(log: Log, commit: Index, request: Slice): AppendPlan {
  const { prev, entries } = request;
  if (!isWellFormed(request)) return { type: "malformed" };
  // Entries before the log's base are committed, so they match. Only later entries are compared.
  const isCovered = prev.index < log.base.index;
  if (!isCovered && !log.has(prev)) return { type: "conflict", hint: log.lastNotAbove(prev) };

  let truncateFrom: Index | undefined;
  let equal = 0;
  for (const entry of entries) {
    if (entry.index > log.base.index) {
      const term = log.termAt(entry.index);
      if (term !== undefined && term !== entry.term) truncateFrom = entry.index;
      if (term !== entry.term) break;
    }
    equal++;
  }
  assert(truncateFrom === undefined || truncateFrom > commit, `committed entry ${truncateFrom} must not be replaced`);
  const missing = equal === 0 ? entries : entries.slice(equal);
  return { type: "fits", matched: prev.index + entries.length, truncateFrom, missing };
}

function isWellFormed({ term, prev, entries }: Slice): boolean {
  let last = prev;
  for (const entry of entries) {
    if (entry.index !== last.index + 1 || entry.term < last.term) return false;
    last = entry;
  }
  return last.term <= term;
}
