import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Variables } from "../../settings/index.ts";
import type { RunningCommand } from "../../terminal/index.ts";
import { CliFailure, failureOf, wrongUsage } from "../../terminal/index.ts";
import { MANIFEST_FILE } from "../save/manifest.ts";
import { pointIdOf } from "../series/names.ts";
import { readBucketSettings } from "./bucket-settings.ts";
import { findMistake } from "./destination.ts";
import { isBucket, openDestination } from "./open-destination.ts";

type Call = RunningCommand & { readonly settings: { readonly variables: Variables } };

/**
 * Logs the warnings about a bucket's settings, and rejects a mistyped destination. If that already has backups, it only
 * warns, because they may be the only ones.
 *
 * @throws `CliFailure`
 */
export async function checkDestination(call: Call, text: string): Promise<void> {
  const { output, settings } = call;
  const warnings = isBucket(text) ? readBucketSettings(text, settings.variables).warnings : [];
  for (const warning of warnings) output.note(`mosaik: ${warning}`);
  const mistake = findMistake(text);
  if (mistake === undefined) return;
  const isInUse = await hasBackups(call, text).catch((error: unknown) => {
    const { exitCode, code, message } = failureOf(error);
    throw new CliFailure(exitCode, code, `${message}. Note that ${mistake}`);
  });
  if (!isInUse) throw wrongUsage(mistake);
  const place = isBucket(text) ? "prefix" : "local path";
  output.note(`mosaik: ${mistake}. The ${place} with this exact name already has backups, so it is still used`);
}

async function hasBackups({ settings, signals }: Call, text: string): Promise<boolean> {
  if (isBucket(text)) {
    const entries = await openDestination(text, settings.variables, signals.asked).list();
    return entries.some(({ name }) => pointIdOf(name) !== undefined);
  }
  if (!existsSync(text)) return false;
  const isBackup = (name: string): boolean =>
    pointIdOf(name) !== undefined || name === MANIFEST_FILE || existsSync(join(text, name, MANIFEST_FILE));
  // A file is an archive.
  return !statSync(text).isDirectory() || readdirSync(text).some(isBackup);
}
