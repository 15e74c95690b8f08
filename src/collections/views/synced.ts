import { checkBoolean } from "../../env/index.ts";

/** Marks the end of a watch's initial entries. Together, the events before it show the collection as of `position`. */
export type Synced = { readonly type: "synced"; readonly position: number };

/**
 * Reports when a watch has delivered the existing entries. The type of the events includes `Synced` only if you pass
 * this option.
 */
export type SyncedOption = {
  /**
   * Yields a `synced` event after the initial entries, even if there are none, and again after the entries that follow
   * each `reset`. If a map's watcher falls 32 MiB behind while it reads the initial entries, the event is delayed until
   * the watcher has caught up.
   */
  readonly synced: boolean;
};

/** @throws `bad-option` */
export function wantsSynced(options: object): boolean {
  const synced: unknown = (options as Partial<SyncedOption>).synced ?? false;
  return checkBoolean("synced", synced);
}

export function syncedAt(position = 0): Synced {
  return { type: "synced", position };
}
