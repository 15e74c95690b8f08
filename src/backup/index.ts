/**
 * The backup engine, which `mosaik backup`, `restore` and `discard` run. `src/cli` parses their arguments, finds the
 * node, and prints the results.
 *
 * - `save/`: reads groups from a `BackupSource` in a consistent order, and writes them to a folder with a manifest.
 * - `series/`: daily full backups with increments, their histories and their expiry.
 * - `destination/`: the folder or bucket that holds a series.
 * - `restore/`: verifies a backup, and puts it into a data directory. It also reads one for `mosaik get --backup`.
 */
export { followLinks, type WrittenBytes, writeAll, writeWholeFile } from "./atomic-file.ts";
export { checkDestination } from "./destination/check-destination.ts";
export { isBucket, openDestination } from "./destination/open-destination.ts";
export { isPlaceholder, listContent } from "./destination/placeholders.ts";
export { checkNotShared, inFolders, listPending, namesIn } from "./restore/data-dir.ts";
export { discardAll, discardGroup, findAllFolders, findFolders, listGroupIds } from "./restore/discard-groups.ts";
export { checkFreeSpace, spaceFor } from "./restore/free-space.ts";
export { type GroupRestore, placeBackup } from "./restore/place-backup.ts";
export { readCollections } from "./restore/read-collections.ts";
export { replaceAll, warnOfOtherGroups } from "./restore/replace-all.ts";
export { type BackupInput, type RebuiltBackup, verifyAll } from "./restore/verify-all.ts";
export { ExceptedGroups, exceptFilterOf, type KnownGroups } from "./save/excepted-groups.ts";
export { ignoreClosed } from "./save/group-failure.ts";
export { encodeManifest, MANIFEST_FILE, type Manifest, quoted } from "./save/manifest.ts";
export { OmittedGroups } from "./save/omitted-groups.ts";
export { reportComplete, reportStored, warnOfClosedGroups, warnOfMissingWrites } from "./save/report.ts";
export { rotate } from "./save/rotation.ts";
export type { BackupSource } from "./save/source.ts";
export { writeFolder } from "./save/write-folder.ts";
export { choosePoint, describeRange, parseBefore } from "./series/choose-point.ts";
export { beforeOption, DAY_MS, isUrl, pointIdOf } from "./series/names.ts";
export { SeriesDamage, type SeriesPoint } from "./series/point.ts";
export { explainDamage, rebuild } from "./series/rebuild.ts";
export { type RoundSchedule, reasonOfFailedRound, repeatRounds } from "./series/rounds.ts";
export { SeriesReader } from "./series/series-reader.ts";
export { SeriesWriter } from "./series/series-writer.ts";
