/** Writes all groups of a node into a folder, and the manifest last. */
import { createHash } from "node:crypto";
import { promises as files } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { realEnv } from "../../env/index.ts";
import type { BackupGroup, BackupListing, BackupSummary } from "../../operate/index.ts";
import { realFileSystem } from "../../storage/file/index.ts";
import type { Output } from "../../terminal/index.ts";
import { CliFailure, EXIT, withProgress, wrongUsage } from "../../terminal/index.ts";
import { writeAll, writeWholeFile } from "../atomic-file.ts";
import { listContent } from "../destination/placeholders.ts";
import { isExcepted } from "./excepted-groups.ts";
import { withGroupFailures } from "./group-failure.ts";
import {
  encodeManifest,
  fileNameOf,
  MANIFEST_FILE,
  type Manifest,
  type ManifestGroup,
  storeFieldsOf,
} from "./manifest.ts";
import { warnOfClosedGroups } from "./report.ts";
import { saveGroups } from "./save-groups.ts";
import type { BackupSource } from "./source.ts";

/** Exists while the backup is written, so that a second command cannot use the same folder. */
const CLAIM_FILE = `${MANIFEST_FILE}.part`;

type SavedGroup = ManifestGroup & BackupSummary;

export interface WrittenBackup extends Omit<Manifest, "version"> {
  readonly folder: string;
  readonly groups: readonly SavedGroup[];
}

/**
 * Removes what it has written if it fails.
 *
 * @throws `CliFailure`; errors of `source` and the file system
 */
export async function writeFolder(
  source: BackupSource,
  folder: string,
  output: Pick<Output, "progress" | "note">,
  except: readonly string[] = [],
): Promise<WrittenBackup> {
  const createdAt = new Date().toISOString();
  const { network, groups } = await listGroups(source, except);
  const names: string[] = [];
  for (const group of groups) names.push(fileNameOf(group, names));
  const save = async (group: BackupGroup, pieces: ReturnType<BackupSource["read"]>): Promise<SavedGroup> => {
    const { name, kind } = group;
    const file = names[groups.indexOf(group)] as string;
    const hash = createHash("sha256");
    const { bytes, result } = await writeWholeFile(join(folder, file), (write) =>
      writeAll(withProgress(output, `backing up ${name}`, pieces), (piece) => {
        hash.update(piece);
        return write(piece);
      }),
    );
    const { position, entriesLeftOut } = result;
    const sha256 = hash.digest("hex");
    return {
      name,
      kind,
      file,
      bytes,
      sha256,
      position,
      ...storeFieldsOf(group),
      ...(entriesLeftOut !== undefined && { entriesLeftOut }),
    };
  };
  const isNew = await claim(folder);
  try {
    const { saved, closed } = await saveGroups({ env: realEnv(), source: withGroupFailures(source), groups, save });
    for (const name of names)
      if (!saved.some(({ file }) => file === name)) await files.rm(join(folder, name), { force: true });
    const content = { network, createdAt, groups: saved, ...(except.length > 0 && { except: [...new Set(except)] }) };
    const manifest = encodeManifest({ version: 1, ...content });
    await writeWholeFile(join(folder, MANIFEST_FILE), (write) => write(Buffer.from(manifest)));
    if (isNew) await realFileSystem().syncDirectory(dirname(resolve(folder)));
    warnOfClosedGroups(output, closed);
    return { folder, ...content };
  } catch (error) {
    for (const name of [MANIFEST_FILE, ...names, CLAIM_FILE]) await files.rm(join(folder, name), { force: true });
    if (isNew) await files.rmdir(folder).catch(() => undefined);
    throw error;
  }
}

/**
 * Lists the groups to save.
 *
 * @throws `CliFailure` if there is none
 */
export async function listGroups(source: BackupSource, except: readonly string[]): Promise<BackupListing> {
  const { network, groups: joined } = await source.list();
  if (joined.length === 0)
    throw new CliFailure(EXIT.no, "no-group", "the node has joined no group, so there is nothing to back up");
  const groups = joined.filter(({ name }) => !isExcepted(except, name));
  if (groups.length === 0)
    throw new CliFailure(EXIT.no, "no-group", "`--except` names every group, so there is nothing to back up");
  return { network, groups };
}

/** @returns true if it has created the folder */
async function claim(folder: string): Promise<boolean> {
  const created = await files.mkdir(folder, { recursive: true, mode: 0o700 });
  if (listContent(folder).length > 0)
    throw wrongUsage("the folder is not empty: choose a new one, or pass `--keep N` to store several backups in it");
  await files.writeFile(join(folder, CLAIM_FILE), "", { flag: "wx" });
  return created !== undefined;
}
