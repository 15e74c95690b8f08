import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import type { SyncFiles } from "../../storage/index.ts";
import { sqliteModule } from "../member/load-sqlite.ts";
import { OUTBOX_MIGRATION } from "../sql/outbox-table.ts";
import { finishAdoption, prepareAdoption } from "./adoption.ts";
import { MemoryFiles } from "./memory-files.ts";
import { DATABASE, READY, StoredDatabase } from "./stored-database.ts";

const storedIn = (files: SyncFiles): StoredDatabase =>
  new StoredDatabase({ module: sqliteModule(), files, random: (length) => new Uint8Array(length) });

/** Returns a folder into which a backup has just been moved. */
function withMovedBackup(): SyncFiles {
  const files = new MemoryFiles();
  const stored = storedIn(files);
  stored.startEmpty("old");
  for (const sql of [
    ...OUTBOX_MIGRATION.split(";"),
    "INSERT INTO mosaik_outbox (queue, value, key) VALUES ('jobs/mail', 'tea', 'key')",
    "CREATE TRIGGER frozen BEFORE UPDATE ON mosaik_outbox BEGIN SELECT raise(ABORT, 'frozen'); END",
    "UPDATE _mosaik SET position = 7",
  ])
    stored.open().own(sql);
  stored.closeCleanly();
  files.rename(DATABASE, READY);
  prepareAdoption(files, "new");
  return files;
}

/** Calls `before` ahead of each change. */
function watched(files: SyncFiles, before: () => void): SyncFiles {
  const step =
    <Args extends unknown[]>(run: (...args: Args) => void) =>
    (...args: Args): void => {
      before();
      run(...args);
    };
  return {
    list: () => files.list(),
    sync: step(() => files.sync()),
    remove: step((name) => files.remove(name)),
    rename: step((from, to) => files.rename(from, to)),
    open(name) {
      const file = files.open(name);
      return {
        read: (into, at) => file.read(into, at),
        size: () => file.size(),
        close: () => file.close(),
        sync: step(() => file.sync()),
        write: step((bytes, at) => file.write(bytes, at)),
        truncate: step((bytes) => file.truncate(bytes)),
      };
    },
  };
}

it("an adopted backup starts its history exactly once, wherever the process dies", () => {
  for (let survived = 0, isDone = false; !isDone; survived++) {
    const files = withMovedBackup();
    let steps = 0;
    const dying = watched(files, () => ok(++steps <= survived, "the process has died"));
    const first = storedIn(dying);
    try {
      finishAdoption(dying, first, "new");
      isDone = true;
    } catch (cause) {
      if (steps <= survived) throw cause;
    }
    first.drop();
    const second = storedIn(files);
    finishAdoption(files, second, "new");
    const rows = second.open().own("SELECT value, origin, history, position FROM mosaik_outbox, _mosaik");
    deepEqual(rows, [["tea", "old", "new", 0]]);
    deepEqual(second.open().own("SELECT seq FROM sqlite_sequence WHERE name = '_mosaik_saved:old'"), [[7]]);
    second.drop();
  }
});

it("a member that joins the restore of another one leaves the file as it is", () => {
  const files = withMovedBackup();
  const stored = storedIn(files);
  stored.open();
  for (const history of ["other", "new"]) finishAdoption(files, stored, history);
  equal(stored.mark.history, "old");
  stored.drop();
});
