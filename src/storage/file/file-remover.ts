import { type FileSystem, isNoRoom, isSystemError } from "./file-system.ts";

/**
 * Deletes files that a store no longer needs. On a full btrfs or XFS even a deletion needs space, so failed deletions
 * are retried later.
 */
export class FileRemover {
  readonly #files: FileSystem;
  readonly #paths = new Set<string>();
  /** The last sweep. Sweeps run one after the other. */
  #sweeping: Promise<unknown> = Promise.resolve();

  constructor(files: FileSystem) {
    this.#files = files;
  }

  /** @returns whether a file was deleted */
  async remove(path: string): Promise<boolean> {
    this.#paths.add(path);
    return (await this.#sweep()).isCleaner;
  }

  /**
   * Deletes leftover files before a large file is created. Otherwise each attempt on a full disk would leave another
   * one behind.
   *
   * @throws `ENOSPC` or `EDQUOT` if the disk has no space even for a deletion
   */
  async clear(): Promise<void> {
    if (this.#paths.size === 0) return;
    const { refusal } = await this.#sweep();
    if (refusal !== undefined) throw refusal;
  }

  /** Stops all deletions before the folder is read again, because the store may turn out to need one of these files. */
  async forget(): Promise<void> {
    this.#paths.clear();
    await this.#sweeping;
  }

  #sweep(): Promise<{ readonly isCleaner: boolean; readonly refusal: unknown }> {
    const sweep = this.#sweeping.then(() => this.#removeAll());
    this.#sweeping = sweep.catch(() => undefined);
    return sweep;
  }

  async #removeAll(): Promise<{ readonly isCleaner: boolean; readonly refusal: unknown }> {
    let isCleaner = false;
    let refusal: unknown;
    for (const path of [...this.#paths]) {
      if (!this.#paths.has(path)) continue;
      try {
        await this.#files.remove(path);
      } catch (cause) {
        if (!isSystemError(cause)) throw cause;
        if (isNoRoom(cause)) refusal = cause;
        continue;
      }
      this.#paths.delete(path);
      isCleaner = true;
    }
    return { isCleaner, refusal };
  }
}
