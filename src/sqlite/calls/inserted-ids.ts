/**
 * The `lastRowid` of each statement of a transaction. Concurrent inserts change it, and most callbacks never look at
 * it. So it is validated at the commit only if the callback has read it, and otherwise becomes the id that was
 * committed.
 */
import { mosaikError, wrongCall } from "../../env/index.ts";
import { digestOfResult, type Statement } from "../sql/command-format.ts";
import type { Rowid } from "../sql/outcome.ts";

const CHECK = { sql: "SELECT last_insert_rowid() AS id", params: [] };

export class InsertedIds {
  /** By the index of the statement, as of its last run. */
  #ids: Rowid[] = [];
  readonly #read = new Set<number>();
  #state: "open" | "committing" | "ended" | { readonly appliedAt: number } = "open";

  /** @returns a function that reads the id */
  add(index: number, id: Rowid): () => Rowid {
    this.#ids[index] = id;
    return () => this.#idAt(index);
  }

  /**
   * The earlier statements have run again.
   *
   * @returns false if that changed an id which the callback has read
   */
  update(ids: readonly Rowid[]): boolean {
    if ([...this.#read].some((index) => ids[index] !== this.#ids[index])) return false;
    this.#ids = [...ids];
    return true;
  }

  /** @returns the statements, with one more that checks each id which was read */
  startCommit(statements: readonly Statement[], version: number): Statement[] {
    this.#state = "committing";
    return statements.flatMap((statement, index) => {
      if (!this.#read.has(index)) return [statement];
      const table = { columns: ["id"], rows: [[this.#ids[index] as Rowid]], changes: 0, isRead: true };
      return [statement, { ...CHECK, seen: digestOfResult(table, version) as string }];
    });
  }

  /** @param ids - of the statements that `startCommit` returned */
  onCommitted(ids: readonly Rowid[]): void {
    this.#ids = [];
    for (let at = 0; at < ids.length; at += this.#read.has(this.#ids.length - 1) ? 2 : 1)
      this.#ids.push(ids[at] as Rowid);
    this.#state = "ended";
  }

  /** The commit was applied, but this member has no result for it. */
  onResultLost(position: number): void {
    this.#state = { appliedAt: position };
  }

  onFailed(): void {
    this.#state = "ended";
  }

  #idAt(index: number): Rowid {
    const state = this.#state;
    if (state === "open") this.#read.add(index);
    if (state === "open" || state === "ended" || this.#read.has(index)) return this.#ids[index] as Rowid;
    if (state === "committing")
      throw wrongCall(
        "lastInsertRowid",
        "the id may still change: read it in the transaction's callback, or after the commit",
      );
    const message = "the row was inserted, but this member copied it from a peer, and does not know its id";
    throw mosaikError("result-unavailable", message, { outcome: "applied", details: { position: state.appliedAt } });
  }
}
