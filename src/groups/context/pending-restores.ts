/** The backups that `mosaik restore` has placed on this node. Each is restored when its group forms. */
export interface PendingRestores {
  /** Returns the backup for the group of this name. Undefined if there is none. */
  find(group: string): Promise<PendingRestore | undefined>;
  /** Lists the backups of all groups except these. A name that is too long for a file is replaced by its hash. */
  listExcept(groups: readonly string[]): Promise<readonly { readonly group: string; readonly path: string }[]>;
}

export interface PendingRestore {
  /** The backup's location, for messages. */
  readonly path: string;
  /** Changes when the file is replaced. */
  readonly version: string;
  read(): AsyncIterable<Uint8Array>;
  /** Deletes it. Durable once the promise resolves. */
  remove(): Promise<void>;
  /**
   * Renames it so that it is never restored again.
   *
   * @returns the new path, for messages
   */
  setAside(): Promise<string>;
}
