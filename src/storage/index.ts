/**
 * Persistent storage for members: the Raft log, term and vote, and snapshots.
 *
 * A member is a peer together with its store. A peer that lost its disk gets a new store, joins as a new member, and so
 * cannot vote a second time in the same term.
 *
 * `MemoryStorage` lasts as long as its process, and the stores in `file/` as long as their disk. In the simulator,
 * each node has a `NodeDisk`: `FileDisk` in `test/sim/disks` runs the file stores on simulated files that lose unsynced
 * data; `SimDisk` is simpler and faster. `logStorage` and `databaseStorage` build a store on an application's database.
 */

export { customStorageFactory } from "./custom-storage.ts";
export { CustomStoreCalls } from "./custom-store-calls.ts";
export { databaseStorage, type KeyValueChanges, type KeyValueDatabase } from "./database-storage.ts";
export { isIdentityFile } from "./file/identity-file.ts";
export {
  type DataDirectory,
  type DiskStats,
  type FileSystem,
  groupsIn,
  hasBegun,
  isNoRoom,
  type OpenFile,
  openDataDirectory,
  realFileSystem,
  type SocketFolder,
  socketFolder,
} from "./file/index.ts";
export { type LogStorageOptions, logStorage } from "./log-store/log-storage.ts";
export { InMemoryLogStore, type LogStore, type LogStoreEntry } from "./log-store/log-store.ts";
export { MemoryStorage, memoryStorageFactory, syncAppenderOf } from "./memory.ts";
export {
  type CrashEffect,
  type NodeDisk,
  StuckSyncs,
  type SyncDelay,
  USUAL_READ_DELAY,
  USUAL_SYNC_DELAY,
} from "./sim/node-disk.ts";
export { SimDisk, simStorageFactory } from "./sim/sim-disk.ts";
export { SyncDebt } from "./sim/sim-files.ts";
export type { SimulatedFiles, SyncFile, SyncFiles } from "./sync-files.ts";
export type * from "./types.ts";
