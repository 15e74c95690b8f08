// Rebuilds a recorded disk as a power cut would have left it. Killing QEMU is not enough, because that keeps every write that the guest has issued.
import { ok } from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import { applyWrites, type Write } from "./disk.ts";
import type { Recording } from "./record.ts";

const SECTOR_BYTES = 512;

export interface Cut {
  /** The number of disk events before it. */
  readonly at: number;
  /** The disk, before its file system's recovery. */
  readonly image: string;
  /** A folder with the disk's files. */
  readonly files: string;
}

/** The moments at which the disk's cache is fullest: just before each flush, and at the end. */
export function momentsOf({ events }: Recording): readonly number[] {
  const flushes = events.flatMap((event, at) => (event === "flush" && events[at - 1] !== "flush" ? [at] : []));
  return [...flushes, events.length];
}

/** Yields the cuts in the order of time. Each one replaces the previous one's files in `folder`. */
export function* cutsAt(
  { image: empty, events }: Recording,
  moments: readonly number[],
  folder: string,
): Generator<Cut> {
  const [flushed, image, files] = [join(folder, "flushed.img"), join(folder, "cut.img"), join(folder, "files")];
  copy(empty, flushed);
  const cache: Write[] = [];
  let done = 0;
  for (const at of moments.toSorted((a, b) => a - b)) {
    for (const event of events.slice(done, at)) {
      if (event === "flush") change(flushed, cache.splice(0));
      else cache.push(event);
    }
    done = at;
    copy(flushed, image);
    change(image, survivorsOf(cache));
    extract(image, files);
    yield { at, image, files };
  }
}

export function shuffled<T>(items: readonly T[]): T[] {
  const ranked = items.map((item) => ({ item, rank: Math.random() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
}

/** What the disk has stored of its cache, in any order: nothing, some whole writes, or some sectors. */
function survivorsOf(cache: readonly Write[]): readonly Write[] {
  const kind = Math.random();
  if (kind < 0.15) return [];
  const share = 0.3 + 0.7 * Math.random();
  return shuffled(kind < 0.5 ? cache : cache.flatMap(sectorsOf)).filter(() => Math.random() < share);
}

function sectorsOf(write: Write): readonly Write[] {
  const { offset, data } = write;
  // ext4 relies on its superblock not being torn.
  if (offset === 0) return [write];
  return Array.from({ length: data.length / SECTOR_BYTES }, (_, index) => ({
    offset: offset + index * SECTOR_BYTES,
    data: data.subarray(index * SECTOR_BYTES, (index + 1) * SECTOR_BYTES),
  }));
}

/** Replays ext4's journal, as a mount would, and repairs nothing else. */
function extract(image: string, files: string): void {
  const recovered = `${image}.recovered`;
  copy(image, recovered);
  const { status, stdout, stderr } = spawnSync("e2fsck", ["-y", "-E", "journal_only", recovered], { encoding: "utf8" });
  ok(status === 0 || status === 1, `e2fsck ended with ${status}\n${stdout}${stderr}`);
  rmSync(files, { recursive: true, force: true });
  mkdirSync(files);
  execFileSync("debugfs", ["-R", `rdump /data /backups ${files}`, recovered], { stdio: "ignore" });
}

function copy(from: string, to: string): void {
  execFileSync("cp", ["--sparse=always", from, to]);
}

function change(image: string, writes: readonly Write[]): void {
  const file = openSync(image, "r+");
  applyWrites(file, writes);
  closeSync(file);
}
