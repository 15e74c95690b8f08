/** The files of a database in the data directory. */
import * as fs from "node:fs";
import { dirname } from "node:path";
import { freeBytesOf, usedBytesOf } from "../../env/index.ts";
import type { SyncFile, SyncFiles } from "../../storage/index.ts";

export function folderFiles(folder: string): SyncFiles {
  let areParentsSynced = false;
  return {
    open(name) {
      if (fs.mkdirSync(folder, { recursive: true, mode: 0o700 }) !== undefined) areParentsSynced = false;
      return fileOf(fs.openSync(`${folder}/${name}`, fs.constants.O_RDWR | fs.constants.O_CREAT, 0o600));
    },
    list: () => (fs.statSync(folder, { throwIfNoEntry: false }) === undefined ? [] : fs.readdirSync(folder)),
    remove: (name) => fs.rmSync(`${folder}/${name}`, { force: true }),
    rename: (from, to) => fs.renameSync(`${folder}/${from}`, `${folder}/${to}`),
    sync() {
      syncFolder(folder);
      if (!areParentsSynced) for (const parent of ["..", "../.."]) syncFolder(`${folder}/${parent}`);
      areParentsSynced = true;
    },
    freeBytes: () => measureVolume(folder, freeBytesOf),
    usedBytes: () => measureVolume(folder, usedBytesOf),
  };
}

function measureVolume(folder: string, bytesOf: (stats: fs.StatsFs) => number | undefined): number | undefined {
  try {
    return bytesOf(fs.statfsSync(folder));
  } catch {
    return undefined;
  }
}

/** Opens an existing file for reading. */
export function openToRead(folder: string, name: string): SyncFile {
  return openPath(`${folder}/${name}`);
}

/** Opens an existing file outside the folder for reading. */
export function openPath(path: string): SyncFile {
  return fileOf(fs.openSync(path, "r"));
}

/**
 * True if `moveFile` can make this file a writable one in the folder, and no link would see the writes. Creates the
 * folder.
 */
export function canMoveInto(folder: string, path: string): boolean {
  try {
    fs.accessSync(path, fs.constants.W_OK);
    fs.accessSync(dirname(path), fs.constants.W_OK);
    fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
    const found = fs.lstatSync(path);
    return found.isFile() && found.nlink === 1 && found.dev === fs.statSync(folder).dev;
  } catch {
    return false;
  }
}

/** Renames a file durably. */
export function moveFile(from: string, to: string): void {
  fs.renameSync(from, to);
  for (const path of [to, from]) syncFolder(dirname(path));
}

/** Deletes the folder, after its thread has ended. On Windows, a virus scanner may briefly hold its files. */
export function removeFolder(folder: string): Promise<void> {
  return fs.promises.rm(folder, { recursive: true, force: true, maxRetries: 5 });
}

function fileOf(fd: number): SyncFile {
  return {
    read(into, at) {
      let done = 0;
      for (let count = -1; count !== 0 && done < into.length; done += count)
        count = fs.readSync(fd, into, done, into.length - done, at + done);
      return done;
    },
    write(bytes, at) {
      for (let done = 0; done < bytes.length; ) done += fs.writeSync(fd, bytes, done, bytes.length - done, at + done);
    },
    truncate: (bytes) => fs.ftruncateSync(fd, bytes),
    sync: () => fs.fdatasyncSync(fd),
    size: () => fs.fstatSync(fd).size,
    close: () => fs.closeSync(fd),
  };
}

function syncFolder(path: string): void {
  if (process.platform === "win32") return;
  const fd = fs.openSync(path, "r");
  try {
    fs.fsyncSync(fd);
  } catch (cause) {
    // Some network and container file systems cannot sync a folder.
    if (!["EINVAL", "ENOTSUP"].includes((cause as { code: string }).code)) throw cause;
  } finally {
    fs.closeSync(fd);
  }
}
