/** `mosaik restore --all`: replaces all groups of a stopped node with those of a backup. */
import { resolve } from "node:path";
import type { Manifest } from "../../backup/index.ts";
import {
  type BackupInput,
  checkFreeSpace,
  checkNotShared,
  replaceAll,
  spaceFor,
  verifyAll,
  warnOfOtherGroups,
} from "../../backup/index.ts";
import { EXIT, shellWord, wrongUsage } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import { findReasonToSkip, IF_EMPTY_MARKER, reportSkipped } from "./if-empty.ts";

type Call = Pick<CliCall, "output" | "settings" | "signals">;

const SHARED_WARNING = "a group that other programs share rolls back for all of them";

/**
 * @param confirmed - the value of `--yes`.
 * @returns the exit code
 */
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
  const condition = { marker: IF_EMPTY_MARKER, findReasonToSkip: () => findReasonToSkip(settings) };
  const result = await replaceAll(call, { source, onManifest }, dataDir, ifEmpty ? condition : undefined);
  if ("skipped" in result) reportSkipped(output, result.skipped);
  else {
    const { manifest, aside, notInBackup } = result;
    const next = ifEmpty ? "the service restores these groups when it starts" : describeNextSteps(manifest);
    output.print({ ...manifest, aside, notInBackup }, `${describeBackup(manifest, source)}\n${next}`);
  }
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

/**
 * `discard --all` on a different program's node would also discard that program's own groups, which the backup lacks.
 */
function describeNextSteps({ groups }: Manifest): string {
  const names = groups.map(({ name }) => `\`${name}\``).join(", ");
  return [
    "run `mosaik discard --all` on every other node of this program, and then start the service to restore these groups",
    `${SHARED_WARNING}: stop their nodes too, but do not use \`--all\` there`,
    `on those nodes, run \`mosaik discard GROUP\` for each of these that they join: ${names}`,
  ].join("\n");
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
