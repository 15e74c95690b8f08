/**
 * File-based storage.
 *
 * Each group has a folder with a log, split into segments that are zero-filled in advance, and at most one snapshot.
 * Each change (entries, votes, truncation, pruning) is a log record. Changes that accumulate while the disk is busy
 * share one frame, with one checksum and one sync, so a crash keeps all of them or none. Every write is synced
 * (`fdatasync`); there is no option to skip that. `O_DSYNC` would save little, and does not flush the drive's cache on
 * macOS.
 *
 * After a crash, a torn last frame is truncated. Any other defect is corruption: the store is quarantined and never
 * used again. See docs/internals/storage.md.
 */

export { type DataDirectory, type DiskStats, fileStorageFactory, openDataDirectory } from "./data-directory.ts";
export { lockDirectory } from "./directory-lock.ts";
export { findGroupFolders, GROUP_FOLDERS, type GroupFolders, moveAside } from "./discard-group.ts";
export { type FileLocation, type FileSystem, isNoRoom, type OpenFile, type OpenMode } from "./file-system.ts";
export { groupsIn, hasBegun } from "./list-stored-groups.ts";
export { freeBytes, isSameFile, realFileSystem } from "./real-file-system.ts";
export type { SegmentSizes } from "./segment-write-planner.ts";
export { type SocketFolder, socketFolder } from "./short-socket-path.ts";
export { GROUPS } from "./store-folder.ts";
