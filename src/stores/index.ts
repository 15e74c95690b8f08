/**
 * `mosaik/stores`: adapters that keep a group in your own store. They have their own entry point, so that importing
 * `mosaik` does not load the storage code.
 */
export {
  databaseStorage,
  InMemoryLogStore,
  type KeyValueChanges,
  type KeyValueDatabase,
  type LogStorageOptions,
  type LogStore,
  type LogStoreEntry,
  logStorage,
  type StorageFactory,
} from "../storage/index.ts";
