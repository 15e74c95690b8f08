import { type FileSystem, isNoRoom, isSystemError, type OpenFile } from "./file-system.ts";

interface SweepResult {
  readonly hasDeletedAny: boolean;
  /** The errors of the deletions that failed. */
  readonly errors: readonly unknown[];
}

/**
 * Closes and deletes files that a store no longer needs. On a full btrfs or XFS even a deletion needs space, so it can
 * fail just when it is needed most.
 *
 * Calls run one at a time and in order. A file that could not be deleted stays in `#paths`, and each later *sweep* (a
 * `remove`, `clear` or `confirm`) retries it, until it is gone or `forget` is called.
 *
 * For example, deleting a half-written snapshot fails with `ENOSPC`. Before the next snapshot, `clear` retries, and
 * throws if there is still no space, so that partial files do not pile up.
 */
export class FileRemover {
  readonly #files: FileSystem;
  /** Files whose deletion failed. */
  readonly #paths = new Set<string>();
  /** The last sweep. Sweeps run one after the other. */
  #sweeping: Promise<unknown> = Promise.resolve();
  #pendingSweeps = 0;

  constructor(files: FileSystem) {
    this.#files = files;
  }

  /** True while a sweep is queued or running. */
  get isBusy(): boolean {
    return this.#pendingSweeps > 0;
  }

  /**
   * @param open - the file, if it must be closed first
   * @returns whether a file was deleted
   */
  async remove(path: string, open?: OpenFile): Promise<boolean> {
    if (open !== undefined) this.close(open);
    return (await this.#enqueueRemoval(path)).hasDeletedAny;
  }

  /** Closes a file in the background, because the last close of a deleted file takes as long as a deletion. */
  close(file: Pick<OpenFile, "close">): void {
    this.#sweeping = this.#sweeping.then(() => file.close()).catch(() => undefined);
  }

  /** Resolves when all earlier calls have finished. */
  async idle(): Promise<void> {
    await this.#sweeping;
  }

  /**
   * Retries failed deletions before a large file is created. Otherwise each attempt on a full disk would leave another
   * one behind.
   *
   * @throws `ENOSPC` or `EDQUOT` if the disk has no space even for a deletion
   */
  async clear(): Promise<void> {
    if (this.#paths.size === 0) return;
    const noSpaceError = (await this.#enqueueRemoval()).errors.findLast(isNoRoom);
    if (noSpaceError !== undefined) throw noSpaceError;
  }

  /**
   * Resolves once the files of all earlier calls are gone.
   *
   * @throws the error of a deletion that still fails
   */
  async confirm(): Promise<void> {
    const { errors } = await this.#enqueueRemoval();
    if (errors.length > 0) throw errors[0];
  }

  /** Stops retrying before the folder is read again, because the store may turn out to need one of these files. */
  async forget(): Promise<void> {
    // Waits until the queue is empty, including the sweeps that are added during the wait.
    let awaited: Promise<unknown>;
    do {
      awaited = this.#sweeping;
      await awaited;
    } while (awaited !== this.#sweeping);
    this.#paths.clear();
  }

  #enqueueRemoval(path?: string): Promise<SweepResult> {
    this.#pendingSweeps++;
    const sweep = this.#sweeping.then(() => this.#removeAll(path)).finally(() => this.#pendingSweeps--);
    this.#sweeping = sweep.catch(() => undefined);
    return sweep;
  }

  /** Deletes `added`, and retries the earlier failures. */
  async #removeAll(added: string | undefined): Promise<SweepResult> {
    let hasDeletedAny = false;
    const errors: unknown[] = [];
    for (const path of added === undefined ? [...this.#paths] : new Set([...this.#paths, added])) {
      try {
        await this.#files.remove(path);
      } catch (cause) {
        if (!isSystemError(cause)) throw cause;
        errors.push(cause);
        this.#paths.add(path);
        continue;
      }
      this.#paths.delete(path);
      hasDeletedAny = true;
    }
    return { hasDeletedAny, errors };
  }
}
