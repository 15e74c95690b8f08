/** Every known difference from SQLite, as docs/reference/databases.md lists them. Any other fails the run. Delete an entry once it is fixed. */
import type { Observation, Table } from "./types.ts";

/** Differences that the reference imitates, so that the rest of the session can still be compared. */
export const DEPARTURES = {
  failedCommit: "a failed COMMIT ends the transaction, and blocks the connection until ROLLBACK",
  orRollback: "OR ROLLBACK and RAISE(ROLLBACK) block the connection until ROLLBACK",
  busy: "a conflict or a timeout ends a connection's transaction",
  orFail: "OR FAIL and RAISE(FAIL) keep no rows outside of a transaction",
  changes: "changes() is rejected",
  earlierRowid: "last_insert_rowid() forgets earlier calls",
  loneRowid: "SELECT last_insert_rowid() is rejected outside of a transaction",
  dropWithoutKeys: "a connection's DROP TABLE runs with foreign keys off",
  emptyWrite: "a DROP or CREATE that changes nothing counts as a write",
  tuning: "tuning pragmas and defer_foreign_keys do nothing",
  settings: "only a connection accepts settings",
};

interface KnownDifference {
  readonly name: string;
  /** @param earlier - what the session has seen of mosaik before */
  matches(expected: Observation, actual: Observation, earlier: Observation[]): boolean;
  /** The two sides may be in different states afterwards, so the comparison of the session stops. */
  readonly isFinal?: boolean;
}

/** Differences that the reference does not imitate. */
export const KNOWN: readonly KnownDifference[] = [
  {
    name: "a libsql batch that fails has no results for its earlier statements",
    matches: (expected, { batchError, value }) => {
      const table = value as Table | undefined;
      return (
        batchError !== undefined && expected.value !== undefined && table?.columns.length === 0 && table.changes === 0
      );
    },
  },
  {
    name: "a libsql batch of one statement blames that statement for a deferred key, instead of COMMIT",
    matches: ({ batchError, value }, { error }) =>
      batchError !== undefined && value !== undefined && /^FOREIGN KEY/.test(error?.message ?? ""),
    isFinal: true,
  },
  {
    name: "if a script fails before its BEGIN, the calls that wait behind it fail too",
    // An atomic libsql batch reports that error at its COMMIT, and success until there.
    matches: (_, { batchError, error = batchError }, earlier) =>
      error !== undefined &&
      earlier.some(
        (script) =>
          /^(exec|sequence) .*\| [^|]*\bbegin\b/is.test(script.what) && script.error?.message.includes(error.message),
      ),
    isFinal: true,
  },
];
