import type { OperationOutcome } from "../../../sim/linearizability/history.ts";

export const DATABASE = "rows";

/** Questions of the harness to the database of a member. */
export type DatabaseQuestion =
  | { readonly ask: "insert-row"; readonly row: number; readonly isTransaction: boolean }
  | { readonly ask: "count-rows" }
  | { readonly ask: "all-rows" }
  | { readonly ask: "restored-rows" };

/** All that one member holds. */
export interface Rows {
  /** The result of `PRAGMA integrity_check`. */
  readonly integrity: unknown;
  /** The id of each row with a value from `random()`, in the order of insertion. */
  readonly rows: readonly (readonly [id: number, luck: number])[];
}

export interface DatabaseAnswers {
  readonly "insert-row": OperationOutcome | { readonly unexpected: string };
  /** A strong read. */
  readonly "count-rows": number;
  readonly "all-rows": Rows;
  /** The rows of a new database that starts from a backup. */
  readonly "restored-rows": Rows;
}
