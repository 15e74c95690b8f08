import type { SavedStateStore, SnapshotPlace, SnapshotReader } from "../types.ts";
import { SAVED_STATE_ID, snapshotName } from "./file-names.ts";
import { codeOf } from "./file-system.ts";
import { SharedFile, SnapshotFile, SnapshotFileWriter, type SnapshotFolder } from "./snapshot-file.ts";

/** The next start needs some disk space before it can delete the file. */
const FREE_BYTES_MIN = 4 * 1024 * 1024;

/** The saved state of a file store: a snapshot file that the log does not name. Its errors never fail the store. */
export class SavedStateFile implements SavedStateStore {
  readonly #folder: () => SnapshotFolder;
  #writing: Promise<unknown> | undefined;

  constructor(folder: () => SnapshotFolder) {
    this.#folder = folder;
  }

  write(place: SnapshotPlace, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const writing = this.#writeFile(place, chunks);
    this.#writing = writing.catch(() => undefined);
    return writing;
  }

  async open(): Promise<SnapshotReader | undefined> {
    try {
      return await SnapshotFile.openUnnamed(new SharedFile(await this.#folder().files.open(this.#path, "read")));
    } catch (cause) {
      if (codeOf(cause) === "ENOENT") return undefined;
      throw cause;
    }
  }

  async remove(): Promise<void> {
    const { remover, files, folder } = this.#folder();
    await remover.remove(this.#path);
    await files.syncDirectory(folder);
  }

  /** Resolves when no write is in flight. */
  async idle(): Promise<void> {
    await this.#writing;
  }

  get #path(): string {
    return `${this.#folder().folder}/${snapshotName(SAVED_STATE_ID)}`;
  }

  async #writeFile(place: SnapshotPlace, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const folder = this.#folder();
    const file = await SnapshotFileWriter.create(folder, SAVED_STATE_ID, place);
    try {
      for await (const chunk of chunks) await file.write(chunk);
      await file.end();
      const freeBytes = (await folder.files.freeBytes(folder.folder)) ?? FREE_BYTES_MIN;
      if (freeBytes < FREE_BYTES_MIN) throw new Error(`the disk would have only ${freeBytes} bytes left`);
    } catch (cause) {
      await file.discard();
      throw cause;
    }
    await file.take().close();
  }
}
