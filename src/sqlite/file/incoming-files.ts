/** The files that are arriving from other members, or from an import. */
import type { SyncFile } from "../../storage/index.ts";
import { SqlConnection } from "../sql/connection.ts";
import { journalOf, TEMPORARY } from "../sql/file-system.ts";
import { Corruption, PAGE_BYTES, readVerified, verifiedSize } from "../sql/pages.ts";
import { CheckedFiles } from "./checked-files.ts";
import { convertFile } from "./import-file.ts";
import { type Mark, readMark } from "./own-tables.ts";
import { attempt, INCOMING, type Sqlite } from "./stored-database.ts";

/** One sync of gigabytes at the end would also stall the log, which shares the disk. */
const SYNC_EVERY_BYTES = 64 * 1_024 * 1_024;

const roundDown = (bytes: number, unit: number): number => bytes - (bytes % unit);

export class IncomingFiles {
  readonly #sqlite: Sqlite;
  readonly #open = new Map<number, { readonly file: SyncFile; bytes: number }>();
  #areLeftoversRemoved = false;

  constructor(sqlite: Sqlite) {
    this.#sqlite = sqlite;
  }

  nameOf(id: number): string {
    return INCOMING + id;
  }

  /** Removes what an earlier process or thread left unfinished. */
  removeLeftovers(): void {
    if (this.#areLeftoversRemoved) return;
    const { files } = this.#sqlite;
    for (const name of files.list()) if (name.startsWith(INCOMING) || name.startsWith(TEMPORARY)) files.remove(name);
    this.#areLeftoversRemoved = true;
  }

  /** @param isCopy - verify each page as soon as it is complete */
  write(id: number, at: number, bytes: Uint8Array, isCopy: boolean): void {
    this.removeLeftovers();
    if (at === 0 && !this.#open.has(id))
      this.#open.set(id, { file: this.#sqlite.files.open(this.nameOf(id)), bytes: 0 });
    const incoming = this.#open.get(id);
    if (incoming?.bytes !== at) throw new Error("the start of the incoming file was lost");
    const end = at + bytes.length;
    incoming.file.write(bytes, at);
    if (isCopy) readVerified(incoming.file, roundDown(at, PAGE_BYTES), roundDown(end, PAGE_BYTES));
    if (roundDown(end, SYNC_EVERY_BYTES) > at) incoming.file.sync();
    incoming.bytes = end;
  }

  /** Makes a member's file durable, and checks that it is complete. */
  seal(id: number): Mark {
    const { module, files, random } = this.#sqlite;
    const name = this.nameOf(id);
    const incoming = this.#open.get(id);
    if (incoming === undefined || verifiedSize(incoming.file) !== incoming.bytes) throw new Corruption("is incomplete");
    incoming.file.sync();
    this.#close(id);
    const db = new SqlConnection(module, new CheckedFiles(files, name), name, random);
    try {
      return readMark(db);
    } finally {
      db.box.drop();
    }
  }

  /**
   * @returns the name of a durable file with the same rows, which starts `history`.
   * @throws UnusableFile
   */
  convert(id: number, history: string): string {
    this.#close(id);
    const target = this.#convertedNameOf(id);
    convertFile(this.#sqlite, this.nameOf(id), target, history);
    return target;
  }

  discard(id: number): void {
    attempt(() => this.#close(id));
    for (const name of [this.nameOf(id), journalOf(this.nameOf(id)), this.#convertedNameOf(id)])
      attempt(() => this.#sqlite.files.remove(name));
  }

  #convertedNameOf(id: number): string {
    return `${this.nameOf(id)}-converted`;
  }

  #close(id: number): void {
    const incoming = this.#open.get(id);
    this.#open.delete(id);
    incoming?.file.close();
  }
}
