import { mkdir, readFile, rmdir, writeFile } from "node:fs/promises";

/** The file operations that configfs-tsm needs. Each rejects with a system error that has a `code`. */
export interface GuestFiles {
  mkdir(path: string): Promise<unknown>;
  rmdir(path: string): Promise<void>;
  read(path: string): Promise<Uint8Array>;
  /** Opens, writes and closes the file. configfs applies a binary write only when the file is closed. */
  write(path: string, bytes: Uint8Array): Promise<void>;
}

/** The file operations are asynchronous because the kernel blocks a read until the host has answered. */
export const REAL_GUEST_FILES: GuestFiles = {
  mkdir: (path) => mkdir(path),
  rmdir: (path) => rmdir(path),
  read: (path) => readFile(path),
  write: (path, bytes) => writeFile(path, bytes),
};
