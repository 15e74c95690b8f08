import type { EntryVersion } from "./types.ts";

/**
 * Negative if `a` is older. The start is compared first, so that a restarted peer wins over any number of updates of
 * its previous run.
 */
export function compareVersions(a: EntryVersion, b: EntryVersion): number {
  return a.startMs - b.startMs || a.updateMs - b.updateMs;
}

export function isNewer(candidate: EntryVersion, known: EntryVersion): boolean {
  return compareVersions(candidate, known) > 0;
}

/** The next version after this one. It is strictly greater even if the clock stands still or goes back. */
export function nextVersion(version: EntryVersion, wallMs: number): EntryVersion {
  return { startMs: version.startMs, updateMs: Math.max(version.updateMs, wallMs) + 1 };
}
