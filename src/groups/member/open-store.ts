import type { UniqueId } from "../../identity/index.ts";
import type { IncarnationId, Storage, StorageFactory } from "../../storage/index.ts";
import type { MemberOptions } from "../context/member-context.ts";
import { QUARANTINE_REASONS } from "../formation/quarantine-reasons.ts";

/**
 * Opens the store of a group.
 *
 * @param discard - a store of this incarnation is quarantined and replaced
 */
export async function openStore(
  factory: StorageFactory,
  group: UniqueId,
  discard: IncarnationId | undefined,
): Promise<Storage> {
  const store = await factory.open(group);
  if (discard === undefined || store.incarnation !== discard) return store;
  try {
    await store.setAside(QUARANTINE_REASONS.discarded);
  } catch (cause) {
    // A retry opens the store again.
    await store.close().catch(() => undefined);
    throw cause;
  }
  return factory.open(group);
}

/**
 * Opens the `StateFile` that belongs to this store, if the state has one. A free store has none, so any file is left
 * from a store that is gone.
 */
export function openFile({ runtime, storage, groupId }: MemberOptions, store: Storage): void {
  runtime.file?.open({ directory: storage.directory, groupId, simulatedFiles: storage.simulatedFiles?.(groupId) });
  if (store.incarnation === undefined) runtime.file?.setAside();
}
