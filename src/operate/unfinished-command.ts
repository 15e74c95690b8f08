/**
 * `mosaik restore --all` and `discard --all` change one group after another, so an empty file marks the data directory
 * until they are done.
 */
import { mosaikError } from "../env/index.ts";
import type { FileSystem } from "../storage/index.ts";

export const UNFINISHED = { restore: "unfinished-restore", discard: "unfinished-discard" } as const;

/**
 * Keeps a node from starting with some old groups and some restored or empty ones.
 *
 * @throws `storage-failed`
 */
export async function checkFinished(files: FileSystem, dataDir: string): Promise<void> {
  const names = await files.list(dataDir);
  for (const [command, name] of Object.entries(UNFINISHED)) {
    if (!names.includes(name)) continue;
    const message = `\`mosaik ${command} --all\` was interrupted in ${dataDir}, and may have changed only some groups: run it again`;
    throw mosaikError("storage-failed", message, { details: { path: `${dataDir}/${name}` } });
  }
}
