/** Runs slow reads on read views, in a thread next to the engine's. */
import type { SyncFile, SyncFiles } from "../../storage/index.ts";
import type { SqlRead } from "../sql/commands.ts";
import { SqlConnection } from "../sql/connection.ts";
import { TEMPORARY } from "../sql/file-system.ts";
import type { SqlOutcome } from "../sql/outcome.ts";
import { PAGE_BYTES } from "../sql/pages.ts";
import { CheckedFiles } from "./checked-files.ts";
import { MemoryFiles } from "./memory-files.ts";
import type { ReadView, ReadViews } from "./read-views.ts";
import { runStoppableRead } from "./stoppable-read.ts";
import { DATABASE, type Sqlite } from "./stored-database.ts";
import { rejectWrite, ViewFile } from "./view-file.ts";

/** A read keeps a contended thread for this long. */
const TIME_SLICE_MS = 250;
/** For the temporary files of one reader. The other reader, the journal and writes need space at the same time. */
const SHARE_OF_SPARE_SPACE = 1 / 4;

export interface ViewRead {
  readonly read: SqlRead;
  readonly view: ReadView;
}

export interface ViewReaderOptions extends Sqlite {
  readonly views: ReadViews;
  /** Opens a file without creating it, because an empty database would hide that the real one was deleted. */
  readonly openToRead: (name: string) => SyncFile;
  readonly nowMs: () => number;
}

export class ViewReader {
  readonly #options: ViewReaderOptions;
  readonly #file: ViewFile;
  #db: SqlConnection | undefined;

  constructor(options: ViewReaderOptions) {
    this.#options = options;
    this.#file = new ViewFile(options.views, options.openToRead);
  }

  /**
   * Runs a read until it ends, loses its view, or has used up its time slice.
   *
   * @returns undefined if this thread cannot answer it
   */
  run({ read, view }: ViewRead): SqlOutcome | undefined {
    const { views, nowMs } = this.#options;
    const shouldStop = (elapsedMs: number): boolean =>
      !views.isOpen(view) || (elapsedMs > TIME_SLICE_MS && views.isContended(view.slot));
    const bytes = view.pages * PAGE_BYTES;
    const spaceBytes =
      read.spaceBytes && Math.min(read.spaceBytes, bytes + SHARE_OF_SPARE_SPACE * (read.spaceBytes - bytes));
    try {
      const changed = this.#file.moveTo(view);
      if (changed === undefined) this.#disconnect();
      else if (changed.size > 0) this.#db?.invalidatePages(changed);
      this.#db ??= this.#connect(view.slot);
      return runStoppableRead(this.#db, { ...read, spaceBytes }, { nowMs, shouldStop });
    } catch {
      // If the error persists, the engine runs the read, and reports the damage or the failing disk.
      this.#disconnect();
      return undefined;
    } finally {
      this.#file.close();
    }
  }

  #connect(slot: number): SqlConnection {
    const { module, files, random } = this.#options;
    const prefix = `${TEMPORARY}reader-${slot}-`;
    const listTemporary = (): string[] => files.list().filter((name) => name.startsWith(prefix));
    // The previous thread may have died during a sort.
    for (const name of listTemporary()) files.remove(name);
    // SQLite opens a journal, which stays empty.
    const memory = new MemoryFiles();
    const visible: SyncFiles = {
      open: (name) => {
        if (name === DATABASE) return this.#file;
        return name.startsWith(TEMPORARY) ? files.open(prefix + name) : memory.open(name);
      },
      list: () => [...memory.list(), ...listTemporary().map((name) => name.slice(prefix.length))],
      remove: (name) => (name.startsWith(TEMPORARY) ? files.remove(prefix + name) : memory.remove(name)),
      rename: rejectWrite,
      sync: () => {},
    };
    return new SqlConnection(module, new CheckedFiles(visible, DATABASE), DATABASE, random);
  }

  #disconnect(): void {
    this.#db?.box.drop();
    this.#db = undefined;
  }
}
