/** Takes an ordinary backup of all groups, and keeps only what differs from the previous one, in a work folder. */
import { createHash } from "node:crypto";
import { promises as files } from "node:fs";
import { join } from "node:path";
import { realEnv } from "../../env/index.ts";
import type { BackupGroup } from "../../operate/index.ts";
import { writeAll } from "../atomic-file.ts";
import { withGroupFailures } from "../save/group-failure.ts";
import { fileNameOf, type ManifestGroup, storeFieldsOf } from "../save/manifest.ts";
import { maySend, type SavedGroups, saveGroups } from "../save/save-groups.ts";
import type { BackupSource } from "../save/source.ts";
import { PageDigests, PageEncoder } from "./pages.ts";
import type { StoredPages } from "./point.ts";
import type { WorkFolder } from "./work-folder.ts";

type Pieces = ReturnType<BackupSource["read"]>;

/** What the next round needs to know about a stored group. */
export interface GroupBaseline {
  readonly entry: ManifestGroup;
  /** Only for a database. */
  readonly digests?: PageDigests | undefined;
  /** From just before the group was read, so the backup is current for as long as the node reports this one. */
  readonly revision?: string | undefined;
}

export interface CapturedGroup extends GroupBaseline {
  /** Describes `entry.file` in the work folder. Null if the group has not changed. */
  readonly pages: StoredPages | null;
  /** The revision has not changed, so `entry` is from an earlier round, and its position may be behind the group's. */
  readonly isReused?: boolean;
  readonly entriesLeftOut?: number | undefined;
}

export interface CaptureOptions {
  readonly source: BackupSource;
  readonly groups: readonly BackupGroup[];
  /** Empty for a full backup. */
  readonly baselines: readonly GroupBaseline[];
  readonly readRevision: (group: string) => Promise<string | undefined>;
  readonly folder: WorkFolder;
}

export async function captureGroups(options: CaptureOptions): Promise<SavedGroups<CapturedGroup>> {
  const { groups, baselines, readRevision, folder } = options;
  const source = withGroupFailures(options.source);
  const baselineOf = (name: string): GroupBaseline | undefined => baselines.find(({ entry }) => entry.name === name);
  const revisions = new Map<string, string | undefined>();
  const findUnchanged = (name: string): GroupBaseline | undefined =>
    revisions.get(name) !== undefined && revisions.get(name) === baselineOf(name)?.revision
      ? baselineOf(name)
      : undefined;
  const senders = groups.filter(maySend);
  for (const { name } of senders) revisions.set(name, await readRevision(name));
  const isIdle = senders.every(({ name }) => findUnchanged(name) !== undefined);
  const names: string[] = [];
  for (const group of groups) names.push(fileNameOf(group, names));
  return saveGroups<CapturedGroup>({
    env: realEnv(),
    groups,
    source: {
      controlOutbox: isIdle ? withoutFirstPause(source.controlOutbox) : source.controlOutbox,
      // The leader confirms the revision at the moment of the read, so the stored backup is as good as a new one.
      async *read(name) {
        revisions.set(name, await readRevision(name));
        return findUnchanged(name)?.entry ?? (yield* source.read(name));
      },
    },
    async save(group, pieces) {
      const file = names[groups.indexOf(group)] as string;
      const captured = await writeChangedPages({ ...group, file }, pieces, baselineOf(group.name), folder);
      const unchanged = findUnchanged(group.name);
      if (unchanged !== undefined)
        return {
          ...unchanged,
          entry: { ...unchanged.entry, ...storeFieldsOf(group), file },
          pages: null,
          isReused: true,
        };
      return { ...captured, revision: captured.entriesLeftOut === undefined ? revisions.get(group.name) : undefined };
    },
  });
}

/**
 * A pause writes to the queue's group, which would then never be unchanged. If a message is delivered after all, the
 * next attempt pauses.
 */
function withoutFirstPause(control: BackupSource["controlOutbox"]): BackupSource["controlOutbox"] {
  let firstId: string | undefined;
  return (group, { action, id }) => {
    firstId ??= id;
    return control(group, { action: id === firstId ? "read" : action, id });
  };
}

async function writeChangedPages(
  { name, kind, file, ...group }: BackupGroup & { readonly file: string },
  pieces: Pieces,
  baseline: GroupBaseline | undefined,
  folder: WorkFolder,
): Promise<CapturedGroup> {
  const digests = kind === "database" ? new PageDigests() : undefined;
  const encoder = new PageEncoder((index, page) => {
    digests?.set(index, page);
    return digests?.matches(baseline?.digests, index) !== true;
  });
  const [plainHash, storedHash] = [createHash("sha256"), createHash("sha256")];
  let storedBytes = 0;
  const handle = await files.open(join(folder.path, file), "w", 0o600);
  const write = async (blocks: Iterable<Buffer>): Promise<void> => {
    for (const block of blocks) {
      await folder.reserve(block.length);
      await handle.writeFile(block);
      storedHash.update(block);
      storedBytes += block.length;
    }
  };
  try {
    const { bytes, result } = await writeAll(pieces, (piece) => {
      plainHash.update(piece);
      return write(encoder.push(piece));
    });
    await write(encoder.end());
    const { position, entriesLeftOut } = result;
    const sha256 = plainHash.digest("hex");
    const entry = { name, kind, file, bytes, sha256, position, ...storeFieldsOf(group) };
    const isWhole = digests === undefined || baseline?.digests === undefined;
    const pages = { bytes: storedBytes, sha256: storedHash.digest("hex"), isWhole };
    return { entry, digests, entriesLeftOut, pages: sha256 === baseline?.entry.sha256 ? null : pages };
  } finally {
    await handle.close();
  }
}
