/** `--keep-days`: deletes old chains, and what killed commands have left. */
import { chainOf, DAY_MS, manifestName, pointIdOf, startMsOf } from "./names.ts";
import { inBatches, type SeriesReader } from "./series-reader.ts";

/**
 * @param latestId - the caller's latest point, which may be newer than the listing
 * @param neededIds - points that must stay, however old they are
 * @returns the marked points that would otherwise have been deleted
 */
export async function expireChains(
  { destination, files, ids, markedIds }: SeriesReader,
  latestId: string,
  neededIds: readonly string[],
  nowMs: number,
  keepDays: number,
): Promise<readonly string[]> {
  const isOlder = (id: string, days: number): boolean => nowMs - startMsOf(id) > days * DAY_MS;
  const current = new Set([latestId, ...ids.filter((id) => id > latestId || !isOlder(id, keepDays))].map(chainOf));
  const kept = new Set([...current, ...markedIds.map(chainOf), ...neededIds.map(chainOf)]);
  // The newest manifests go first, so that the points that an interruption leaves can still be restored.
  const manifests = ids.filter((id) => !kept.has(chainOf(id))).map(manifestName);
  const others = [...files.keys()].filter((name) => {
    const id = pointIdOf(name);
    if (id === undefined || name === manifestName(id)) return false;
    // A recent file without a manifest may belong to a command that is still uploading.
    return files.has(manifestName(id)) ? !kept.has(chainOf(id)) : isOlder(id, 1);
  });
  for (const batch of [...inBatches(manifests.reverse()), ...inBatches(others)])
    await Promise.all(batch.map((name) => destination.delete(name)));
  return markedIds.filter((id) => !current.has(chainOf(id)));
}
