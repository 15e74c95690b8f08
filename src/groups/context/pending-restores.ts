/** The backups that wait on this node, each for the founding of its group. `mosaik restore` puts them there. */
export interface PendingRestores {
  /** Returns the backup for the group of this name. Undefined if there is none. */
  find(group: string): Promise<PendingRestore | undefined>;
}

export interface PendingRestore {
  /** Where it lies, for people. */
  readonly path: string;
  /** Differs if somebody has put other bytes there. */
  readonly version: string;
  read(): AsyncIterable<Uint8Array>;
  /** Deletes it. Durable once the promise resolves. */
  remove(): Promise<void>;
  /** Renames it, so that no founder finds it again. @returns the new path, for people */
  setAside(): Promise<string>;
}
