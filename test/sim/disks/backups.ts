import type { Env } from "../../../src/env/index.ts";
import { RestoreFolder } from "../../../src/operate/index.ts";
import type { BackupDisk, SimulatedNode } from "../../../src/sim/simulation.ts";
import { FileDisk } from "./file-disk.ts";

const DATA_DIR = "/data";

class BackupFiles extends FileDisk implements BackupDisk {
  backupsOf(env: Env): RestoreFolder {
    return new RestoreFolder(this.filesOf(env), DATA_DIR);
  }
}

/** Puts a backup beside the node, as `mosaik restore` does. The group is restored from it when it next forms. */
export function putBackup(node: SimulatedNode, group: string, bytes: Uint8Array): void {
  const disk = node.backups instanceof BackupFiles ? node.backups : new BackupFiles(node.randomFor("backups"));
  node.backups = disk;
  const { files } = disk;
  const folder = new RestoreFolder(files, DATA_DIR);
  if (!files.paths().includes(folder.path)) files.furnish(folder.path);
  files.place(folder.pathOf(group), bytes);
}
