import { SqlRefusal, type Table } from "./outcome.ts";

/**
 * Rejects a drop that cascades, in version 2. Tools rebuild a table by dropping it, and often fail to turn foreign keys
 * off first.
 */
export class DropGuard {
  readonly #abort: () => void;
  /** Set while a `DROP TABLE` runs that must not change other tables. */
  #changedTables: Set<string> | undefined;

  constructor(abort: () => void) {
    this.#abort = abort;
  }

  get isWatching(): boolean {
    return this.#changedTables !== undefined;
  }

  onRowChanged(table: string): void {
    this.#changedTables?.add(table);
  }

  /** Runs `drop`, and aborts the command if that changes the rows of a different table. */
  run(dropped: string, drop: () => Table): Table {
    const changed = new Set<string>();
    this.#changedTables = changed;
    try {
      const table = drop();
      const child = [...changed].find((name) => name !== dropped && !name.startsWith("sqlite_"));
      if (child === undefined) return table;
      this.#abort();
      const fix =
        "to keep them, send `PRAGMA foreign_keys = OFF` on this connection before `BEGIN`. Otherwise delete them first";
      throw new SqlRefusal(
        "foreign-key",
        `dropping the table would delete or change rows of ${child}: ${fix}`,
        "SQLITE_CONSTRAINT_FOREIGNKEY",
      );
    } finally {
      this.#changedTables = undefined;
    }
  }
}
