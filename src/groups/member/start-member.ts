import type { Scope } from "../../env/index.ts";
import type { Storage, StorageFactory } from "../../storage/index.ts";
import type { MemberOptions } from "../context/member-context.ts";
import type { GroupMember } from "./group-member.ts";
import { openFile, openStore } from "./open-store.ts";
import type { Ticker } from "./ticker.ts";

/** A member whose store takes longer to open advertises the group meanwhile. */
const SLOW_OPENING_MS = 250;

interface MemberStart {
  readonly member: Pick<
    GroupMember,
    "connections" | "diskSpace" | "events" | "formation" | "isHidden" | "shutdown" | "store"
  >;
  readonly options: MemberOptions;
  readonly scope: Scope;
  readonly ticker: Pick<Ticker, "restart">;
  readonly stores: StorageFactory;
  /** See `JoinOptions.after`. */
  readonly after: Promise<unknown> | undefined;
  readonly advertise: () => void;
}

/** Opens a new member's store, advertises the group, and starts to form or rejoin it. */
export async function startMember(start: MemberStart): Promise<void> {
  const { member, options, scope, ticker, stores, after, advertise } = start;
  // Deadlines must also expire while the store is opening.
  ticker.restart();
  if (after !== undefined) {
    await after;
    if (scope.isClosed) return;
  }
  // The store may belong to an existing group, so new members must not form another while it opens.
  const slowOpening = options.storage.isDurable ? scope.after(SLOW_OPENING_MS, advertise) : undefined;
  let storage: Storage;
  try {
    const { groupId, discard, backups } = options;
    if (backups !== undefined) await member.formation.restore.find();
    storage = await member.diskSpace.until(() => openStore(stores, groupId, discard));
  } catch (cause) {
    return member.shutdown.onStorageFailure(cause);
  }
  const labeling = options.storage.stored?.writeLabel?.(options.groupId, {
    name: options.name,
    isHidden: member.isHidden,
  });
  if (labeling !== undefined) await labeling;
  member.store.onOpened(storage);
  member.events.recordStore(storage);
  if (scope.isClosed) return storage.close();
  slowOpening?.cancel();
  advertise();
  options.unjoinedStores?.remove(options.groupId);
  openFile(options, storage);
  await member.formation.start(storage);
  member.connections.refresh();
}
