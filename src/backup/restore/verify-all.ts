/** Verifies a whole backup, and stores it in a data directory where no node looks for it yet. */
import { createHash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { checkBackup, RestoreFolder } from "../../operate/index.ts";
import { realFileSystem } from "../../storage/file/index.ts";
import type { CliFailure, RunningCommand } from "../../terminal/index.ts";
import { withProgress } from "../../terminal/index.ts";
import { writeWholeFile } from "../atomic-file.ts";
import type { Manifest, ManifestGroup } from "../save/manifest.ts";
import { withWorkFolder } from "../series/work-folder.ts";
import { listPending } from "./data-dir.ts";
import { type BackupEntry, badBackup, readEntries, readFile } from "./entries.ts";
import { checkFreeSpace, findShortage, spaceFor } from "./free-space.ts";

/** A point of a series. */
export interface RebuiltBackup {
  readonly manifest: Manifest;
  /** Describes the series and the choice. */
  readonly origin: string;
  /** Durably writes the files that the manifest lists, and checks their digests. */
  readonly writeFiles: (folder: string) => Promise<void>;
}

export interface BackupInput {
  /** A string is the path of a folder, an archive or a pipe. */
  readonly source: string | RebuiltBackup;
  /** Throws to reject the backup. */
  onManifest(manifest: Manifest): void;
}

export interface StagedBackup {
  readonly manifest: Manifest;
  /**
   * Each group's durable copy, and the path at which a node finds it. They are equal if an earlier run has put it
   * there.
   */
  readonly moves: readonly { readonly from: string; readonly to: string }[];
}

/**
 * Verifies a backup without storing it. The files of an archive can be read only once, so they are only compared with
 * the manifest.
 */
export async function verifyAll(call: RunningCommand, { source, onManifest }: BackupInput): Promise<Manifest> {
  if (typeof source !== "string") {
    onManifest(source.manifest);
    return verifyRebuilt(call, source);
  }
  const found = new Map<string, { sha256: string; path: string | undefined }>();
  const onEntry = async ({ name, path, read }: BackupEntry): Promise<void> => {
    found.set(name, { path, sha256: await hashOf(withProgress(call.output, `verifying ${name}`, read())) });
  };
  const manifest = await readEntries(source, call.signals.asked, { onManifest, onEntry });
  for (const group of manifest.groups) {
    const { path } = fileOf(group, found);
    if (path !== undefined) await checkContent(call, group, path, undefined);
  }
  return manifest;
}

/**
 * Copies a backup into the empty folder `staging`, and verifies the copy.
 *
 * @throws `CliFailure`
 */
export async function stageAll(
  call: RunningCommand,
  input: BackupInput,
  dataDir: string,
  staging: string,
): Promise<StagedBackup> {
  if (typeof input.source !== "string") {
    input.onManifest(input.source.manifest);
    return stageRebuilt(call, input.source, dataDir, staging);
  }
  const signal = call.signals.asked;
  const pendingSizes = listPending(dataDir).map((path) => statSync(path).size);
  const found = new Map<string, { sha256: string; path: string; shortage: CliFailure | undefined }>();
  const onEntry = async ({ name, bytes, read }: BackupEntry): Promise<void> => {
    const shortage = await findShortage(dataDir, bytes);
    // A repeated restore needs no space for a file that it has already stored.
    if (shortage !== undefined && !pendingSizes.includes(bytes)) throw shortage;
    const pieces = withProgress(call.output, `copying ${name}`, read());
    const path = join(staging, String(found.size));
    const sha256 = await (shortage ? hashOf(pieces) : writeWholeFile(path, (write) => hashOf(pieces, write)));
    found.set(name, { sha256, path, shortage });
  };
  const manifest = await readEntries(input.source, signal, { onManifest: input.onManifest, onEntry });
  const folder = new RestoreFolder(realFileSystem(), dataDir);
  const moves = [];
  let laterBytes = 0;
  for (const group of manifest.groups) {
    const { path, shortage } = fileOf(group, found);
    const to = folder.pathOf(group.name);
    if (shortage && !(existsSync(to) && (await hashOf(readFile(to, signal))) === group.sha256)) throw shortage;
    const from = shortage ? to : path;
    await checkContent(call, group, from, join(staging, "check"));
    moves.push({ from, to });
    laterBytes += spaceFor(group.bytes, group.kind === "database") - group.bytes;
  }
  await checkFreeSpace(dataDir, laterBytes);
  return { manifest, moves };
}

/** Rebuilds the files in `staging` itself, so that a large database is written only once. */
async function stageRebuilt(
  call: RunningCommand,
  backup: RebuiltBackup,
  dataDir: string,
  staging: string,
): Promise<StagedBackup> {
  const { manifest } = backup;
  const needed = manifest.groups.reduce((sum, { bytes, kind }) => sum + spaceFor(bytes, kind === "database"), 0);
  await checkFreeSpace(dataDir, needed);
  await backup.writeFiles(staging);
  for (const group of manifest.groups)
    await checkContent(call, group, join(staging, group.file), join(staging, "check"));
  const folder = new RestoreFolder(realFileSystem(), dataDir);
  const moves = manifest.groups.map(({ name, file }) => ({ from: join(staging, file), to: folder.pathOf(name) }));
  return { manifest, moves };
}

function verifyRebuilt(call: RunningCommand, { manifest, writeFiles }: RebuiltBackup): Promise<Manifest> {
  return withWorkFolder(async (folder) => {
    await folder.reserve(manifest.groups.reduce((sum, { bytes }) => sum + bytes, 0));
    await writeFiles(folder.path);
    for (const group of manifest.groups) await checkContent(call, group, join(folder.path, group.file), undefined);
    return manifest;
  });
}

export async function hashOf(
  pieces: AsyncIterable<Uint8Array>,
  write?: (bytes: Uint8Array) => Promise<void>,
): Promise<string> {
  const hash = createHash("sha256");
  for await (const piece of pieces) {
    hash.update(piece);
    await write?.(piece);
  }
  return hash.digest("hex");
}

/** @throws `CliFailure` unless the file is the one that the manifest describes */
function fileOf<File extends { sha256: string }>(group: ManifestGroup, found: ReadonlyMap<string, File>): File {
  const file = found.get(group.file);
  if (file === undefined) throw badBackup(`the archive has no ${group.file}, so it is not a complete backup`);
  if (file.sha256 === group.sha256) return file;
  throw badBackup(`${group.file} does not match the manifest, so it is damaged or was edited: use a different backup`);
}

/**
 * @param scratch - see `tryRestore`.
 * @throws `CliFailure`
 */
async function checkContent(
  call: RunningCommand,
  group: ManifestGroup,
  path: string,
  scratch: string | undefined,
): Promise<void> {
  const signal = call.signals.asked;
  const read = (): AsyncIterable<Uint8Array> =>
    withProgress(call.output, `checking ${group.file}`, readFile(path, signal));
  try {
    if (group.kind === "database") {
      const { tryRestore } = await import("../../sqlite/check/index.ts");
      return await tryRestore(path, read(), scratch, signal);
    }
    const { isDatabase, group: name = group.name } = await checkBackup(read(), signal);
    if (isDatabase || name !== group.name) throw new Error(`it is not a backup of group \`${group.name}\``);
  } catch (cause) {
    throw badBackup(`${group.file} cannot be restored: ${(cause as Error).message}`);
  }
}
