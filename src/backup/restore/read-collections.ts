/** Loads the backup of one group of collections, without a node. */
import { existsSync, promises as files } from "node:fs";
import { basename, dirname, join } from "node:path";
import { COLLECTIONS_MACHINE, SavedCollections } from "../../collections/index.ts";
import { MosaikError } from "../../env/index.ts";
import { snapshotRefused } from "../../groups/index.ts";
import { loadBackup } from "../../operate/index.ts";
import {
  CliFailure,
  EXIT,
  isPipe,
  type RunningCommand,
  readPipe,
  shellWord,
  withProgress,
  wrongUsage,
} from "../../terminal/index.ts";
import { MANIFEST_FILE, parseManifest, quoted } from "../save/manifest.ts";
import { isUrl, pointIdOf } from "../series/names.ts";
import { readFile } from "./entries.ts";

const SERIES_ADVICE =
  "write one backup of the series to a folder with `mosaik restore --all SOURCE --before TIME --into FOLDER`, and pass the group's file in that folder";

/** @throws `CliFailure`, `OperatorError`, `snapshot-refused` */
export async function readCollections(
  { output, signals }: RunningCommand,
  group: string,
  file: string,
): Promise<SavedCollections> {
  if (!isPipe(file)) await checkIsGroupFile(file, group);
  else if (file === "-" && process.stdin.isTTY)
    throw wrongUsage("pass the backup's path, or pipe it into this command");
  const subject = file === "-" ? "standard input" : file;
  const pieces = withProgress(output, "reading", (isPipe(file) ? readPipe : readFile)(file, signals.asked));
  const saved = new SavedCollections();
  const { group: source = group, machine } = await loadBackup(pieces, saved.chunks, signals.asked).catch((error) => {
    throw explain(error, subject);
  });
  if (source !== group) {
    const text = `${subject} is a backup of group \`${source}\`, not of \`${group}\``;
    throw new CliFailure(EXIT.no, "wrong-group", `${text}: pass that name, or a different file`);
  }
  if (machine.name !== COLLECTIONS_MACHINE.name) {
    const text = `${subject} is a backup of the custom state machine \`${machine.name}\`, so it has no collections`;
    throw new CliFailure(EXIT.no, "no-collections", text);
  }
  if (machine.version > COLLECTIONS_MACHINE.version) throw snapshotRefused("newer-version");
  return saved;
}

function explain(error: unknown, subject: string): unknown {
  if (!MosaikError.is(error, "snapshot-refused")) return error;
  if (error.details.reason === "other-machine") return sqliteFailure(subject);
  if (error.details.reason !== "damaged") return error;
  const text = `${subject} is not a group's backup, or is damaged or truncated`;
  const fix =
    "if it is compressed, encrypted or an archive, unpack it first, or pipe the group's file into `--backup -`";
  return new CliFailure(EXIT.no, error.code, `${text}: ${fix}`);
}

function sqliteFailure(subject: string): CliFailure {
  const text = `${subject} is a SQLite database, so it has no collections: read it with \`sqlite3 -readonly\``;
  return new CliFailure(EXIT.no, "no-collections", text);
}

/**
 * Rejects the other things that `mosaik backup --all` writes, and says how to get from each to the group's file.
 *
 * @throws `CliFailure`
 */
async function checkIsGroupFile(path: string, group: string): Promise<void> {
  // A URL may contain a password, so it is not printed.
  if (isUrl(path)) throw wrongUsage(`\`--backup\` must be a file, got a URL: ${SERIES_ADVICE}`);
  if (!existsSync(path)) throw new CliFailure(EXIT.no, "not-readable", `${path} does not exist`);
  if ((await files.stat(path)).isDirectory())
    throw wrongUsage(`\`--backup\` must be one group's file, got a folder: ${await adviceOnFolder(path, group)}`);
  if (basename(path) === MANIFEST_FILE)
    throw wrongUsage(`a manifest has no data: ${await adviceOnFolder(dirname(path), group)}`);
  if (pointIdOf(basename(path)) !== undefined)
    throw wrongUsage(`\`--backup\` must be a whole backup, got a part of a series: ${SERIES_ADVICE}`);
}

/** @throws `CliFailure` if the folder's backup has no collections of the group */
async function adviceOnFolder(folder: string, group: string): Promise<string> {
  const names = (await files.readdir(folder)).sort();
  if (names.includes(MANIFEST_FILE)) return `pass \`--backup ${await fileOf(folder, group)}\``;
  if (names.some((name) => pointIdOf(name) !== undefined)) return SERIES_ADVICE;
  // `--keep` names its subfolders by their time.
  const latest = names.findLast((name) => existsSync(join(folder, name, MANIFEST_FILE)));
  if (latest === undefined)
    return `this one has no ${MANIFEST_FILE}, so pass the file that \`mosaik backup\` has written`;
  return `choose one of its subfolders, as in \`--backup ${await fileOf(join(folder, latest), group)}\``;
}

/** @returns the path of the group's file, quoted for a shell */
async function fileOf(folder: string, group: string): Promise<string> {
  const { groups } = parseManifest(await files.readFile(join(folder, MANIFEST_FILE), "utf8"));
  const found = groups.find(({ name }) => name === group);
  if (found === undefined) {
    const others = quoted(groups.map(({ name }) => name));
    throw new CliFailure(EXIT.no, "no-group", `the backup in ${folder} has no group \`${group}\`, only ${others}`);
  }
  const path = join(folder, found.file);
  if (found.kind === "database") throw sqliteFailure(path);
  return shellWord(path) ?? found.file;
}
