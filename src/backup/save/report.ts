/** Reports a stored backup to the node, or warns that it may lack writes. */

import type { Output, RunningCommand } from "../../terminal/index.ts";
import { failureOf } from "../../terminal/index.ts";
import { quoted } from "./manifest.ts";
import type { BackupSource } from "./source.ts";

export async function reportStored(
  call: RunningCommand,
  source: BackupSource,
  groups: readonly { readonly name: string; readonly entriesLeftOut?: number | undefined }[],
  hasConflict = false,
): Promise<void> {
  const current: string[] = [];
  for (const { name, entriesLeftOut } of groups) {
    if (entriesLeftOut === undefined) current.push(name);
    else warnOfMissingWrites(call.output, `the backup of \`${name}\``, entriesLeftOut);
  }
  await reportComplete(call, source, current, hasConflict);
}

/** Only warns if it fails, because the backup is already stored. */
export async function reportComplete(
  { output, signals }: RunningCommand,
  source: BackupSource,
  groups: readonly string[],
  hasConflict = false,
): Promise<void> {
  try {
    await source.complete(groups, hasConflict);
  } catch (error) {
    if (signals.asked.aborted) return;
    output.note(`mosaik: the backup is complete, but the node did not record its time: ${failureOf(error).message}`);
  }
}

export function warnOfClosedGroups(output: Pick<Output, "note">, groups: readonly string[]): void {
  if (groups.length > 0) output.note(`mosaik: left out ${quoted(groups)}, which the node closed during the backup`);
}

export function warnOfMissingWrites(output: Output, subject: string, entriesLeftOut: number): void {
  if (entriesLeftOut === 0) {
    output.note(`mosaik: ${subject} may lack acknowledged writes, because the leader did not confirm it in time.`);
    output.note("Back up again, or on a different node.");
    return;
  }
  const entries = entriesLeftOut === 1 ? "1 later log entry" : `${entriesLeftOut} later log entries`;
  output.note(`mosaik: ${subject} leaves out ${entries}, which may hold acknowledged writes.`);
  output.note(
    "To include them, back up again. If the quorum is lost, first start the missing voters, or run `mosaik recover` if they are permanently lost.",
  );
  output.note("If a command blocks the database, see the problem `database-behind`.");
}
