/** The journals next to a SQLite file. Without them, it lacks its latest writes, or has half of a transaction. */
import { closeSync, existsSync, openSync, readSync, realpathSync } from "node:fs";

export interface NeededJournal {
  readonly path: string;
  /** A member wrote it. Version 0.5.0 does not flag a member's file, so only this shows what that file lacks. */
  readonly isOfMember: boolean;
}

/** Returns the first journal that has content. A file that does not exist has none. */
export function findNeededJournal(file: string): NeededJournal | undefined {
  if (!existsSync(file)) return undefined;
  const target = realpathSync(file);
  const ending = ["-wal", "-journal", ".journal"].find((one) => hasContent(target + one));
  return ending === undefined ? undefined : { path: target + ending, isOfMember: ending === ".journal" };
}

/** SQLite empties a journal that it no longer needs, or overwrites its start with zeros. */
function hasContent(path: string): boolean {
  if (!existsSync(path)) return false;
  const [journal, start] = [openSync(path, "r"), Buffer.alloc(1)];
  try {
    readSync(journal, start);
  } finally {
    closeSync(journal);
  }
  return start[0] !== 0;
}
