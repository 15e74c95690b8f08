/**
 * Restores an unchanged backup without copying it: the pending file itself becomes the database. It is the only copy on
 * its volume, so:
 *
 * 1. While the store is free, the backup is only read, and an empty note in the database's folder names the history
 *    that it will start.
 * 2. Once the store is bound, one rename both removes the pending backup and installs it.
 * 3. The store's first snapshot names the note's history, which an ordinary transaction then starts. The note is
 *    removed last.
 */
import type { SyncFiles } from "../../storage/index.ts";
import { STAMP_ORIGIN, STAMP_POSITION } from "../sql/outbox-table.ts";
import { refusalOr } from "../sql/outcome.ts";
import { folderFiles, moveFile, openPath } from "./folder-files.ts";
import { isAdoptable, UnusableFile } from "./import-file.ts";
import { readMark, startOf } from "./own-tables.ts";
import { READY, type Sqlite, type StoredDatabase } from "./stored-database.ts";

const NOTE = "adopting-";

const findNote = (files: SyncFiles): string | undefined => files.list().find((name) => name.startsWith(NOTE));

/** Returns whether the file can be adopted, or why it cannot be restored at all. */
export function checkBackup(sqlite: Sqlite, path: string): boolean | string {
  const file = openPath(path);
  try {
    return isAdoptable(sqlite, file);
  } catch (cause) {
    if (cause instanceof UnusableFile) return cause.message;
    throw cause;
  } finally {
    file.close();
  }
}

/** Writes the note. The folder must have no database, because that would be taken for the backup. */
export function prepareAdoption(files: SyncFiles, history: string): void {
  files.open(NOTE + history).close();
  files.sync();
}

/** Moves the backup into the database's folder, unless it was imported as a copy. */
export function adoptBackup(folder: string, path: string): void {
  if (findNote(folderFiles(folder)) !== undefined) moveFile(path, `${folder}/${READY}`);
}

/** Starts `history` in an adopted backup, durably. It may be repeated, and has no effect on any other file. */
export function finishAdoption(files: SyncFiles, stored: StoredDatabase, history: string | undefined): void {
  if (history !== undefined && findNote(files) === NOTE + history) {
    const db = stored.open();
    if (stored.mark.history !== history) {
      const [begin = "", ...rest] = startOf(history);
      db.withOptions({ triggers: false }, () => {
        db.own(begin);
        // These fail if the database has no outbox.
        for (const sql of [STAMP_ORIGIN, STAMP_POSITION]) refusalOr(() => db.own(sql));
        for (const sql of rest) db.own(sql);
      });
      stored.mark = readMark(db);
    }
    stored.checkpoint();
  }
  forgetAdoption(files);
}

export function forgetAdoption(files: SyncFiles): void {
  const note = findNote(files);
  if (note === undefined) return;
  files.remove(note);
  files.sync();
}
