/** What a restarted command needs in order to continue a stored chain. */
import type { GroupBaseline } from "./capture.ts";
import { chainOf, DAY_MS, manifestName, pointIdOf, startMsOf } from "./names.ts";
import { PageDigests } from "./pages.ts";
import type { SeriesPoint } from "./point.ts";
import type { SeriesReader } from "./series-reader.ts";

/** A request costs at least as much time as this many bytes. */
const REQUEST_BYTES = 16 * 1_024;
const NEGLIGIBLE_BYTES = 4 * 1_024 * 1_024;

/**
 * False if the chain of `latestId` is a day old, or if its increments cost more to download than its full backup. A new
 * chain must first grow that much again, so a crash loop does not store one full backup after another.
 */
export function isWorthResuming({ ids, files }: SeriesReader, latestId: string, nowMs: number): boolean {
  const fullId = ids.find((id) => chainOf(id) === chainOf(latestId)) ?? latestId;
  if (nowMs - startMsOf(fullId) >= DAY_MS) return false;
  let [fullCost, incrementsCost] = [0, 0];
  for (const [name, bytes] of files) {
    const id = pointIdOf(name);
    if (id === undefined) continue;
    if (id === fullId) fullCost += bytes + REQUEST_BYTES;
    else if (chainOf(id) === chainOf(fullId)) incrementsCost += bytes + REQUEST_BYTES;
    // A command has died during a full backup. Each further attempt could leave as many files behind.
    else if (id > fullId && !files.has(manifestName(id))) return true;
  }
  return incrementsCost <= Math.max(fullCost, NEGLIGIBLE_BYTES);
}

/** Reads the pages themselves instead of stored digests, so that no increment builds on a damaged file. */
export async function readBaselines(
  series: SeriesReader,
  chain: readonly SeriesPoint[],
): Promise<readonly GroupBaseline[]> {
  const baselines: GroupBaseline[] = [];
  for (const entry of chain[0]?.backup.groups ?? []) {
    const digests = entry.kind === "database" ? new PageDigests() : undefined;
    await series.readPages(chain, entry, (index, page) => digests?.set(index, page));
    baselines.push({ entry, digests });
  }
  return baselines;
}
