/**
 * Transfers snapshots between members: the server sends chunks of the store's snapshot, and the fetcher downloads them from several members concurrently. With a
 * custom sync, the syncer produces those chunks instead, from this member's state and a provider's replies. Also loads the content of a store.
 */

export { LeaderPin } from "./leader-pin.ts";
export { loadSnapshot, loadStore, loadStoreInUse, loadStoreOrClose, type StoreContent } from "./load-store.ts";
export { SnapshotFetcher, type SnapshotFetcherOptions } from "./snapshot-fetcher.ts";
export { SnapshotServer } from "./snapshot-server.ts";
export type { FetchedSnapshot } from "./snapshot-transfer.ts";
export { StateSyncer } from "./state-syncer.ts";
export { SyncProvider } from "./sync-provider.ts";
