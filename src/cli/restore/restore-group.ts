/** `mosaik restore GROUP FILE`. */
import { resolve } from "node:path";
import { type GroupRestore, placeBackup } from "../../backup/index.ts";
import type { FoundGroup } from "../../operate/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import { operateGroup } from "../send-admin-task.ts";

/** @returns the exit code */
export async function restoreGroup(
  call: Pick<CliCall, "output" | "settings" | "signals">,
  restore: GroupRestore,
): Promise<number> {
  const { output, settings } = call;
  const { group } = restore;
  const { backup, bytes, path, found } = await placeBackup(call, restore, {
    dataDir: resolve(settings.requireDataDir()),
    network: () => settings.requireNetwork(),
    findGroup: () => findGroup(call, group),
  });
  const { position, isDatabase } = backup;
  const what = isDatabase ? "from a SQLite file" : `at position ${position}`;
  output.print({ group, position, bytes, file: path }, `${group} ${what}, ${bytes} bytes: ${whenTaken(found)}`);
  return EXIT.done;
}

function whenTaken(found: FoundGroup | undefined): string {
  if (found === undefined) return "it will be restored when the service next starts";
  return found.isRestoring ? "the service will restore it within a few seconds" : "restart the service to restore it";
}

/**
 * Asks the node in the data directory.
 *
 * @returns undefined if none runs there
 * @throws `CliFailure`
 */
async function findGroup(call: Pick<CliCall, "settings" | "signals">, group: string): Promise<FoundGroup | undefined> {
  try {
    return (await operateGroup(call, { task: "find-for-restore", group })) as FoundGroup;
  } catch (error) {
    if (error instanceof CliFailure && error.exitCode === EXIT.unreachable) return undefined;
    throw error;
  }
}
