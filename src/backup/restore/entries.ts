/** Reads the files of a whole backup, from its folder or from a tar archive of it. */
import { createReadStream, existsSync, promises as files } from "node:fs";
import { join } from "node:path";
import { createTarDecoder } from "modern-tar";
import { CliFailure, EXIT, isPipe, readPipe } from "../../terminal/index.ts";
import { MANIFEST_BYTES_MAX, MANIFEST_FILE, type Manifest, parseManifest } from "../save/manifest.ts";
import { pointIdOf } from "../series/names.ts";

const ENTRIES_MAX = 100_000;
/** Leaves out the `._NAME` files in which macOS stores attributes. */
const GROUP_FILE = /^\w[\w-]{0,99}\.(backup|sqlite)$/;

export interface BackupEntry {
  /** Only for comparison with the manifest. Never use it as a path. */
  readonly name: string;
  readonly bytes: number;
  /** Where it can be read again, unless it is in an archive. */
  readonly path?: string;
  read(): AsyncGenerator<Uint8Array, void, void>;
}

export interface EntryReader {
  /** A folder's manifest comes first, but an archive's may come last. */
  onManifest(manifest: Manifest): void;
  /** Must read the entry to its end. */
  onEntry(entry: BackupEntry): Promise<void>;
}

export function badBackup(text: string): CliFailure {
  return new CliFailure(EXIT.no, "not-readable", `${text}. Nothing was changed`);
}

/**
 * Passes each group's file to `reader`.
 *
 * @throws `CliFailure`; errors of `reader` and of the file system
 */
export async function readEntries(source: string, signal: AbortSignal, reader: EntryReader): Promise<Manifest> {
  if (isPipe(source)) return readArchive(readPipe(source, signal), reader);
  if (!existsSync(source)) throw badBackup(`${source} does not exist`);
  if (!(await files.stat(source)).isDirectory()) return readArchive(readFile(source, signal), reader);
  const entryOf = async (name: string): Promise<BackupEntry> => {
    const path = join(source, name);
    const hint = name === MANIFEST_FILE ? ". If `--keep` has written it, pass one of its subfolders" : "";
    if (!existsSync(path)) throw badBackup(`${source} has no ${name}, so it is not a complete backup${hint}`);
    return { name, path, bytes: (await files.stat(path)).size, read: () => readFile(path, signal) };
  };
  const manifest = await readManifest(await entryOf(MANIFEST_FILE), reader);
  for (const { file } of manifest.groups) await reader.onEntry(await entryOf(file));
  return manifest;
}

export async function* readFile(path: string, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
  yield* createReadStream(path, { signal, highWaterMark: 256 * 1_024 });
}

async function readArchive(pieces: AsyncGenerator<Uint8Array, void, void>, reader: EntryReader): Promise<Manifest> {
  const input = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const next = await pieces.next();
      if (next.done === true) controller.close();
      else controller.enqueue(next.value);
    },
    cancel: () => void pieces.return().catch(() => undefined),
  });
  const names = new Set<string>();
  let manifest: Manifest | undefined;
  let hasSeries = false;
  for await (const { header, body } of explained(input.pipeThrough(createTarDecoder({ strict: true })))) {
    const name = header.name.slice(header.name.lastIndexOf("/") + 1);
    hasSeries ||= pointIdOf(name) !== undefined;
    if (header.type !== "file" || !(name === MANIFEST_FILE || GROUP_FILE.test(name))) {
      // The decoder reads ahead, so cancelling this body could drop that of a later entry, which would then never end.
      for await (const _ of explained(body));
      continue;
    }
    if (names.has(name)) throw badBackup(`the archive has ${name} twice: archive only one backup's folder`);
    if (names.add(name).size > ENTRIES_MAX) throw badBackup(`the archive has more than ${ENTRIES_MAX} files`);
    const entry = { name, bytes: header.size, read: () => explained<Uint8Array>(body) };
    if (name === MANIFEST_FILE) manifest = await readManifest(entry, reader);
    else await reader.onEntry(entry);
  }
  if (manifest === undefined && hasSeries)
    throw badBackup(
      "the archive has a series of backups: unpack it and pass the folder, or archive the output of `--into`",
    );
  if (manifest === undefined) throw badBackup(`the archive has no ${MANIFEST_FILE}, so it is not a complete backup`);
  return manifest;
}

/** Turns the errors of the tar decoder into ones that name the fix. */
async function* explained<T>(items: AsyncIterable<T>): AsyncGenerator<T, void, void> {
  try {
    yield* items;
  } catch (cause) {
    const fix = "pass a backup's folder, or the uncompressed output of `tar -C FOLDER -cf - .`";
    throw badBackup(`cannot read the archive (${(cause as Error).message}): ${fix}`);
  }
}

async function readManifest(entry: BackupEntry, reader: EntryReader): Promise<Manifest> {
  if (entry.bytes > MANIFEST_BYTES_MAX) throw badBackup(`${MANIFEST_FILE} is larger than ${MANIFEST_BYTES_MAX} bytes`);
  const pieces: Uint8Array[] = [];
  for await (const piece of entry.read()) pieces.push(piece);
  const manifest = parseManifest(Buffer.concat(pieces).toString());
  reader.onManifest(manifest);
  return manifest;
}
