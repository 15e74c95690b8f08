/** A file with blocking calls, as SQLite needs them. Calls throw the errors of the operating system. */
export interface SyncFile {
  /** @returns the number of bytes that were read */
  read(into: Uint8Array, at: number): number;
  write(bytes: Uint8Array, at: number): void;
  truncate(bytes: number): void;
  sync(): void;
  size(): number;
  close(): void;
}

/** The files of one folder. */
export interface SyncFiles {
  /** Creates the file if it is missing. */
  open(name: string): SyncFile;
  list(): readonly string[];
  /** Has no effect if the file is missing. */
  remove(name: string): void;
  rename(from: string, to: string): void;
  /** Makes the names durable. */
  sync(): void;
  /** The free space of the folder's volume, if it is known. Never throws. */
  freeBytes?(): number | undefined;
  /** The space that all files on that volume take, if it is known. Never throws. */
  usedBytes?(): number | undefined;
}

/** A folder on a simulated disk, as one process sees it. */
export interface SimulatedFiles extends SyncFiles {
  /**
   * Blocking calls take no virtual time, so their caller waits here instead, until the syncs so far would have ended.
   * Callbacks run in order, and never after the process has died.
   */
  whenIdle(run: () => void): void;
}
