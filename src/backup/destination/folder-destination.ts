import { randomUUID } from "node:crypto";
import { createReadStream, promises as files, type Stats } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { realFileSystem } from "../../storage/file/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import {
  checkStoredName,
  type Destination,
  type DestinationContent,
  type DestinationEntry,
  isSafeName,
  notStored,
  sortByName,
} from "./destination.ts";

const UNFINISHED_FILE = /^\.mosaik-[\da-f-]{36}\.part$/;
/** A more recent unfinished file may belong to a second command with the same destination. */
const ABANDONED_AFTER_MS = 3_600_000;
const READ_BYTES = 1 << 20;

export class FolderDestination implements Destination {
  readonly label: string;
  readonly #folder: string;
  readonly #signal: AbortSignal;

  constructor(folder: string, signal: AbortSignal) {
    this.label = folder;
    this.#folder = resolve(folder);
    this.#signal = signal;
  }

  async list(): Promise<readonly DestinationEntry[]> {
    try {
      const entries: DestinationEntry[] = [];
      for (const name of await files.readdir(this.#folder)) {
        this.#signal.throwIfAborted();
        if (!isSafeName(name) || UNFINISHED_FILE.test(name)) continue;
        const found = await this.#stat(name);
        if (found?.isFile()) entries.push({ name, bytes: found.size, modifiedMs: found.mtimeMs });
      }
      return sortByName(entries);
    } catch (error) {
      if (!isMissing(error)) throw this.#failure("list", error);
      throw new CliFailure(EXIT.no, "no-destination", `the folder ${this.label} does not exist: mount or create it`);
    }
  }

  async put(name: string, content: DestinationContent): Promise<void> {
    const path = this.#pathOf(name);
    const part = this.#pathOf(`.mosaik-${randomUUID()}.part`);
    const disk = realFileSystem();
    try {
      const created = await files.mkdir(this.#folder, { recursive: true, mode: 0o700 });
      for (let at = this.#folder; created !== undefined && at.length >= created.length; at = dirname(at))
        await disk.syncDirectory(dirname(at));
      await this.#removeAbandoned();
      const file = await files.open(part, "wx", 0o600);
      try {
        for await (const bytes of "file" in content ? this.#read(content.file) : [content]) await file.writeFile(bytes);
        await file.sync();
      } finally {
        await file.close();
      }
      await disk.rename(part, path);
      await disk.syncDirectory(this.#folder);
    } catch (error) {
      await files.rm(part, { force: true }).catch(() => undefined);
      throw this.#failure(`write ${name} to`, error);
    }
  }

  async *get(name: string): AsyncIterable<Uint8Array> {
    const path = this.#pathOf(name);
    try {
      yield* this.#read(path);
    } catch (error) {
      throw isMissing(error) ? notStored(this.label, name) : this.#failure(`read ${name} from`, error);
    }
  }

  async delete(name: string): Promise<void> {
    await files.unlink(this.#pathOf(name)).catch((error: unknown) => {
      if (!isMissing(error)) throw this.#failure(`delete ${name} from`, error);
    });
  }

  async #removeAbandoned(): Promise<void> {
    for (const name of await files.readdir(this.#folder)) {
      const found = UNFINISHED_FILE.test(name) ? await this.#stat(name) : undefined;
      if (found !== undefined && Date.now() - found.mtimeMs > ABANDONED_AFTER_MS) await this.delete(name);
    }
  }

  /** A second command may delete a file at any time. */
  #stat(name: string): Promise<Stats | undefined> {
    return files.stat(this.#pathOf(name)).catch((error: unknown) => {
      if (isMissing(error)) return undefined;
      throw error;
    });
  }

  #read(path: string): AsyncIterable<Uint8Array> {
    return createReadStream(path, { highWaterMark: READ_BYTES, signal: this.#signal });
  }

  #pathOf(name: string): string {
    return join(this.#folder, checkStoredName(name));
  }

  #failure(action: string, error: unknown): unknown {
    if (this.#signal.aborted) return this.#signal.reason;
    return new CliFailure(EXIT.no, "destination-failed", `cannot ${action} ${this.label}: ${(error as Error).message}`);
  }
}

function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === "ENOENT";
}
