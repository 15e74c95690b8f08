/** `mosaik restore --all`: replaces all groups of a stopped node with those of a backup. */
import { promises as files } from "node:fs";
import { join, resolve } from "node:path";
import { idOfName, UniqueId } from "../../identity/index.ts";
import { RESTORE_FOLDER } from "../../operate/index.ts";
import { realFileSystem } from "../../storage/file/index.ts";
import type { Manifest } from "../backup/manifest.ts";
import { type CliCall, EXIT } from "../cli-command.ts";
import { wrongUsage } from "../cli-failure.ts";
import { shellWord } from "../shell-quoting.ts";
import {
  checkNotShared,
  checkOwner,
  giveToOwner,
  inFolders,
  listPending,
  makeFolder,
  whileLocked,
  whileUnfinished,
} from "./data-dir.ts";
import { listGroupIds, moveAllAside } from "./discard-groups.ts";
import { checkFreeSpace, spaceFor } from "./free-space.ts";
import { findReasonToSkip, IF_EMPTY_MARKER, reportSkipped } from "./if-empty.ts";
import { type BackupInput, type StagedBackup, stageAll, verifyAll } from "./verify-all.ts";

type Call = Pick<CliCall, "output" | "settings" | "signals">;

const SHARED_WARNING = "a group that other programs share rolls back for all of them";

/** @param confirmed - the value of `--yes`. @returns the exit code */
export async function restoreAll(
  call: Call,
  source: BackupInput["source"],
  confirmed: string | undefined,
  ifEmpty = false,
): Promise<number> {
  const { settings, output } = call;
  const onManifest = ({ network }: Manifest): void => {
    const text = `the backup is of network \`${network}\``;
    if (settings.withDefaultNetwork(network).requireNetwork() !== network)
      throw wrongUsage(`${text}, but \`--network\` or MOSAIK_NETWORK names a different one: nothing was changed`);
    if ((confirmed ?? network) !== network)
      throw wrongUsage(`${text}, which \`--yes\` does not match: nothing was changed`);
  };
  if (confirmed === undefined) return dryRun(call, { source, onManifest });

  const dataDir = resolve(settings.requireDataDir());
  await checkNotShared(dataDir);
  // An entry point runs as the service's user, which in many containers is root.
  if (!ifEmpty) await checkOwner(dataDir);
  const folder = join(dataDir, RESTORE_FOLDER);
  const staging = join(folder, "all.groups.part");
  const replace = async (): Promise<void> => {
    // A node may have run here before this command got the lock.
    const reason = ifEmpty ? await findReasonToSkip(settings) : undefined;
    if (reason !== undefined) return reportSkipped(output, reason);
    await giveToOwner(dataDir, [folder]);
    // A killed process may have left one.
    await files.rm(staging, { recursive: true, force: true });
    // These are from this command's interrupted run, and the volume may have no space for a second copy.
    if (ifEmpty) for (const path of listPending(dataDir)) await files.rm(path);
    await makeFolder(staging);
    try {
      const staged = await stageAll(call, { source, onManifest }, dataDir, staging);
      call.signals.asked.throwIfAborted();
      const notInBackup = warnOfOtherGroups(call, dataDir, staged.manifest);
      const swap = async (): Promise<readonly string[]> => {
        await putInPlace(dataDir, staged);
        return moveAllAside(dataDir);
      };
      const aside = await whileUnfinished(dataDir, "restore", swap, ifEmpty ? IF_EMPTY_MARKER : "");
      const next = ifEmpty ? "the service restores these groups when it starts" : describeNextSteps(staged.manifest);
      output.print({ ...staged.manifest, aside, notInBackup }, `${describeBackup(staged.manifest, source)}\n${next}`);
    } finally {
      await files.rm(staging, { recursive: true, force: true });
    }
  };
  await inFolders([dataDir, folder], () => whileLocked(dataDir, replace));
  return EXIT.done;
}

async function dryRun(call: Call, input: BackupInput): Promise<number> {
  const { settings, output } = call;
  const manifest = await verifyAll(call, input);
  if (settings.given("MOSAIK_DATA_DIR", "data-dir") === undefined) {
    output.print(manifest, `${describeBackup(manifest, input.source)}\nthe backup is complete`);
    return EXIT.done;
  }
  const dataDir = resolve(settings.requireDataDir());
  await checkNotShared(dataDir);
  const needed = manifest.groups.reduce((sum, { bytes, kind }) => sum + spaceFor(bytes, kind === "database"), 0);
  await checkFreeSpace(dataDir, needed);
  const notInBackup = warnOfOtherGroups(call, dataDir, manifest);
  const plan = `the backup is complete, and would replace all groups in ${dataDir}\n${SHARED_WARNING}`;
  output.print({ ...manifest, notInBackup }, `${describeBackup(manifest, input.source)}\n${plan}`);
  const option = `--yes ${shellWord(manifest.network) ?? "NETWORK"}`;
  if (!output.isJson) output.note(`mosaik: nothing was changed, because \`${option}\` is missing`);
  // A script that omits the option must not mistake the check for a restore.
  return process.stdin.isTTY ? EXIT.done : EXIT.usage;
}

/** `discard --all` on a different program's node would also discard that program's own groups, which the backup lacks. */
function describeNextSteps({ groups }: Manifest): string {
  const names = groups.map(({ name }) => `\`${name}\``).join(", ");
  return [
    "run `mosaik discard --all` on every other node of this program, and then start the service to restore these groups",
    `${SHARED_WARNING}: stop their nodes too, but do not use \`--all\` there`,
    `on those nodes, run \`mosaik discard GROUP\` for each of these that they join: ${names}`,
  ].join("\n");
}

async function putInPlace(dataDir: string, { moves }: StagedBackup): Promise<void> {
  const real = realFileSystem();
  const wanted = new Set(moves.map(({ to }) => resolve(to)));
  // These are from a different backup.
  for (const path of listPending(dataDir)) if (!wanted.has(path)) await real.rename(path, `${path}.refused`);
  for (const { from, to } of moves) {
    await giveToOwner(dataDir, [from]);
    if (from !== to) await real.rename(from, to);
  }
  await real.syncDirectory(join(dataDir, RESTORE_FOLDER));
}

/** Warns of the groups in the directory that the backup lacks. @returns their ids, because a directory does not record names */
function warnOfOtherGroups(
  { output }: Call,
  dataDir: string,
  { network, groups, except = [] }: Manifest,
): readonly string[] {
  const saved = new Set<string>(groups.map(({ name }) => idOfName(UniqueId.from(network), name)));
  const others = listGroupIds(dataDir).filter((id) => !saved.has(id));
  const leftOut = new Set<string>(except.map((name) => idOfName(UniqueId.from(network), name)));
  for (const id of others.filter((other) => !leftOut.has(other)))
    output.note(
      `mosaik: the backup lacks the group with the id ${id}, which starts empty if the service still joins it`,
    );
  return others;
}

export function describeBackup(
  { network, createdAt, groups, except = [] }: Manifest,
  source: BackupInput["source"],
): string {
  const lines = groups.map(({ name, position, bytes }) => `  ${name} at position ${position}, ${bytes} bytes`);
  for (const name of except) lines.push(`  ${name} was left out with \`--except\`, and will start empty`);
  const origin = typeof source === "string" ? [] : [source.origin];
  return [...origin, `backup of ${network} from ${createdAt}`, ...lines].join("\n");
}
