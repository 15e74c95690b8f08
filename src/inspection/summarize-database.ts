import type { DatabaseReport } from "./node-report-schema.ts";

export interface DatabaseSummary {
  /** The size of the largest copy. */
  readonly bytes: number;
  /** The member whose volume has the least free space. Missing if no member has a data directory. */
  readonly fullestVolume?: { readonly node: string; readonly freeBytes: number };
  /** The members that are copying the file from another one, by name. */
  readonly copies: readonly { readonly node: string; readonly bytes: number; readonly totalBytes: number }[];
  /** Only while calls wait for the writer lock. `holder` is the name of a node, or null if no member knows it yet. */
  readonly writerLock?: { readonly holder: string | null; readonly heldMs: number; readonly waiting: number };
}

/** One member's report. */
interface MemberView {
  readonly id: string;
  readonly database: DatabaseReport | undefined;
  readonly diskFreeBytes: number | undefined;
}

/**
 * Returns undefined unless a member reports that the group is a database.
 *
 * @param leader - its id, if it has answered
 */
export function summarizeDatabase(
  members: readonly MemberView[],
  leader: string | undefined,
  nameOf: (id: string) => string,
): DatabaseSummary | undefined {
  const sizes = members.flatMap(({ database }) => database?.bytes ?? []);
  if (sizes.length === 0) return undefined;
  const copies = members.flatMap(({ id, database }) =>
    database?.copy ? [{ node: nameOf(id), ...database.copy }] : [],
  );
  const [fullestVolume] = members
    .flatMap(({ id, diskFreeBytes }) =>
      diskFreeBytes === undefined ? [] : { node: nameOf(id), freeBytes: diskFreeBytes },
    )
    .sort((a, b) => a.freeBytes - b.freeBytes);
  const writerLock = summarizeWriterLock(members, leader, nameOf);
  return {
    bytes: Math.max(...sizes),
    ...(fullestVolume && { fullestVolume }),
    copies: copies.sort((a, b) => (a.node < b.node ? -1 : 1)),
    ...(writerLock && { writerLock }),
  };
}

/**
 * Each member counts its own waiting calls. For a node that has not answered, its slots in the lock's queue count
 * instead.
 */
function summarizeWriterLock(
  members: readonly MemberView[],
  leader: string | undefined,
  nameOf: (id: string) => string,
): DatabaseSummary["writerLock"] {
  const locks = members.flatMap(({ id, database }) => (database?.writerLock ? { id, ...database.writerLock } : []));
  const named = locks.filter(({ holder }) => holder !== undefined);
  const best = named.find(({ id }) => id === leader) ?? named[0] ?? locks[0];
  if (best === undefined) return undefined;
  const slots = best.waiters.filter((waiter) => !locks.some(({ id }) => id === waiter));
  const waiting = locks.reduce((sum, lock) => sum + lock.waiting, slots.length);
  if (waiting === 0) return undefined;
  // A member that has restarted has seen the holder for less time.
  const heldMs = Math.max(...locks.filter(({ holder }) => holder === best.holder).map((lock) => lock.heldMs));
  return { holder: best.holder === undefined ? null : nameOf(best.holder), heldMs, waiting };
}
