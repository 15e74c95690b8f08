// Files such as `.gitkeep` exist only so that their folder does, so a destination that has nothing else is empty.
import { existsSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { pointIdOf } from "../series/names.ts";

/**
 * An empty file with a name that backups use is a damaged or unfinished backup. A bucket lists a subfolder as `NAME/`.
 */
export function isPlaceholder(name: string, bytes: number): boolean {
  return bytes === 0 && pointIdOf(name) === undefined && !/(\/|\.(json|part|sqlite|backup))$/.test(name);
}

/** Lists a folder, which may be missing, without placeholders and a new volume's `lost+found`. */
export function listContent(folder: string): readonly string[] {
  return (existsSync(folder) ? readdirSync(folder) : []).filter((name) => {
    const stats = lstatSync(join(folder, name), { throwIfNoEntry: false });
    return name !== "lost+found" && !(stats?.isFile() && isPlaceholder(name, stats.size));
  });
}
