// How much a trough may rise. README.md states the same bounds.
export const MIB = 2 ** 20;

/** On top of what the logs have gained. These do not depend on the length of the run, so a longer one finds a smaller leak. */
export const GROWTH_MAX = {
  /** Requests in flight, caches of statements, and the sessions of recent clients and observers. */
  heapBytes: 4 * MIB,
  /** Messages in flight, and the unused ends of arenas. */
  bufferBytes: 2 * MIB,
  /** V8's young generation grows to 48 MiB, both in the main thread and in that of the database. */
  rssBytes: 96 * MIB,
  /** The client's 32 connections move between the members, and each log gains a segment or two. */
  descriptors: 32,
  /** The database's journal grows to 16 MiB, and logs grow by whole segments of up to 4 MiB. */
  diskBytes: 32 * MIB,
  files: 16,
} as const;
export type Measure = keyof typeof GROWTH_MAX;

/** For every sample, not only the troughs. */
export const RSS_BYTES_MAX = 512 * MIB;

/** The longest log of a group with little data. */
const LOG_MAX = { entries: 2 * 16_384, dataBytes: 6 * MIB };
const ENTRY_HEAP_BYTES = 256;
/** The average size of an entry in each group's files, rounded up generously where it depends on how the commands are batched. */
const ENTRY_DATA_BYTES: Readonly<Record<string, number>> = {
  carts: 256,
  reports: 4_096,
  settings: 96,
  shop: 1_024,
  stock: 768,
  views: 96,
  web: 320,
};

/** The most that so many additional entries may take. A log that is never compacted soon takes more. */
export function costOfEntries(group: string, entries: number): Partial<Record<Measure, number>> {
  const counted = Math.min(entries, LOG_MAX.entries);
  const heapBytes = counted * ENTRY_HEAP_BYTES;
  const dataBytes = Math.min(LOG_MAX.dataBytes, counted * (ENTRY_DATA_BYTES[group] ?? 0));
  return { heapBytes, bufferBytes: dataBytes, rssBytes: heapBytes + dataBytes, diskBytes: dataBytes };
}
