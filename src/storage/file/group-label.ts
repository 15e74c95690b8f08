/** The name of a store's group. Only `mosaik backup --except` uses it, so it may be missing. */
import type { UniqueId } from "../../identity/index.ts";
import type { GroupLabel } from "../types.ts";
import { LABEL } from "./file-names.ts";
import { type FileSystem, readWhole, writeWhole } from "./file-system.ts";
import { GROUPS } from "./store-folder.ts";

const LABEL_BYTES_MAX = 4_096;

/** Returns undefined if the file is missing or unreadable. */
export async function readLabel(
  files: FileSystem,
  directory: string,
  group: UniqueId,
): Promise<GroupLabel | undefined> {
  try {
    const { name, isHidden } = JSON.parse(
      `${await readWhole(files, `${directory}/${GROUPS}/${group}/${LABEL}`, LABEL_BYTES_MAX)}`,
    );
    return typeof name === "string" ? { name, isHidden: isHidden !== false } : undefined;
  } catch {
    return undefined;
  }
}

/** @throws errors of the file system */
export async function writeLabel(
  files: FileSystem,
  directory: string,
  group: UniqueId,
  { name, isHidden }: GroupLabel,
): Promise<void> {
  const known = await readLabel(files, directory, group);
  if (known?.name === name && known.isHidden === isHidden) return;
  const bytes = Buffer.from(JSON.stringify({ name, isHidden }));
  await writeWhole(files, { folder: `${directory}/${GROUPS}/${group}`, name: LABEL }, bytes);
}
