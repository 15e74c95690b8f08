/**
 * While its journal holds commits, a member's file has an extra page after those that its header counts, so that a copy
 * shows that it is incomplete. SQLite ignores that page, a checkpoint removes it, and backups and transfers copy only
 * the counted pages. The flag is never next to an empty journal.
 */
import type { SyncFile } from "../../storage/index.ts";
import { countedBytes, isIntact, LOCK_PAGE, PAGE_BYTES, stamp } from "../sql/pages.ts";

const TEXT = "mosaik: this file is incomplete without its journal";

/**
 * The journal must be durable.
 *
 * @param pages - of the database, including those that are only in the journal
 */
export function writeFlag(file: SyncFile, pages: number): void {
  // Nothing would ever overwrite a flag in the lock page.
  const number = pages + 1 === LOCK_PAGE ? pages + 2 : pages + 1;
  const page = Buffer.alloc(PAGE_BYTES);
  page.write(TEXT);
  stamp(page, number);
  file.write(page, (number - 1) * PAGE_BYTES);
  file.sync();
}

/** Any intact page counts, because a checkpoint may have replaced the flag with one while the file was copied. */
export function hasFlag(file: SyncFile): boolean {
  const page = Buffer.alloc(PAGE_BYTES);
  const counted = countedBytes(file);
  // Very old versions of SQLite leave the count at 0.
  for (let at = file.size() - (file.size() % PAGE_BYTES) - PAGE_BYTES; at >= counted && counted > 0; at -= PAGE_BYTES) {
    file.read(page, at);
    if (isIntact(page, at / PAGE_BYTES + 1)) return true;
  }
  return false;
}

export function removeFlag(file: SyncFile): void {
  const bytes = countedBytes(file);
  if (file.size() <= bytes) return;
  file.truncate(bytes);
  file.sync();
}
