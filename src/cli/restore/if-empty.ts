/** Decides from the data directory and MOSAIK_EXPECT whether `mosaik restore --if-empty` has anything to do. */
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { checkNotShared, listGroupIds, listPending, namesIn } from "../../backup/index.ts";
import { checkFinished, UNFINISHED } from "../../operate/index.ts";
import { realFileSystem } from "../../storage/file/index.ts";
import type { Output } from "../../terminal/index.ts";
import { wrongUsage } from "../../terminal/index.ts";
import type { Settings } from "../settings.ts";

/**
 * The content of the marker of an unfinished restore. An operator's restore leaves it empty, and may have chosen a
 * different backup.
 */
export const IF_EMPTY_MARKER = "--if-empty\n";

export function isOwnRestoreUnfinished(dataDir: string): boolean {
  if (!namesIn(dataDir).includes(UNFINISHED.restore)) return false;
  return readFileSync(join(dataDir, UNFINISHED.restore), "utf8") === IF_EMPTY_MARKER;
}

export function reportSkipped(output: Output, reason: string): void {
  output.print({ restored: false, reason }, `nothing was restored: ${reason}`);
}

/**
 * Returns why nothing should be restored, if so.
 *
 * @throws if the service must not start
 */
export async function findReasonToSkip(settings: Settings): Promise<string | undefined> {
  const dataDir = resolve(settings.requireDataDir());
  await checkNotShared(dataDir);
  if (isOwnRestoreUnfinished(dataDir)) return undefined;
  if (namesIn(dataDir).length > 0) await checkFinished(realFileSystem(), dataDir);
  if (listGroupIds(dataDir).length > 0) return `${dataDir} already has data`;
  if (listPending(dataDir).length > 0) return `${dataDir} already has a backup to restore`;
  const expect = settings.expect();
  if (expect === undefined)
    throw wrongUsage(
      `${dataDir} is empty, and \`--if-empty\` is safe only for a service with one process: set MOSAIK_EXPECT to 1, or to the number of members`,
    );
  return expect > 1 ? `MOSAIK_EXPECT is ${expect}, so this node gets its data from the other members` : undefined;
}
