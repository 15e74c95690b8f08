import { promises as files, type Stats } from "node:fs";
import { dirname, resolve } from "node:path";
import { isSameFile, realFileSystem } from "../storage/file/index.ts";
import { CliFailure, EXIT, wrongUsage } from "../terminal/index.ts";

export interface WrittenBytes<T> {
  readonly bytes: number;
  /** What the source of the bytes returned. */
  readonly result: T;
}

/**
 * Writes a file atomically: data goes to `PATH.part`, which is synced and renamed, or removed after a failure.
 *
 * @param fill - writes the content to the file `part`
 * @throws `CliFailure`; errors of `fill`
 */
export async function writeWholeFile<T>(
  path: string,
  fill: (write: (bytes: Uint8Array) => Promise<void>, part: string) => Promise<T>,
): Promise<T> {
  await checkTarget(path);
  const part = `${path}.part`;
  try {
    // A killed process may have left one.
    await files.rm(part, { force: true });
    const file = await files.open(part, "wx", 0o600);
    try {
      const written = await fill((bytes) => file.writeFile(bytes), part);
      await file.sync();
      await checkOwner(part, await file.stat());
      const disk = realFileSystem();
      await disk.rename(part, path);
      await disk.syncDirectory(dirname(resolve(path)));
      return written;
    } catch (error) {
      if (await isAt(part, await file.stat())) await files.rm(part, { force: true });
      throw error;
    } finally {
      await file.close();
    }
  } catch (error) {
    if (error instanceof CliFailure || (error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw new CliFailure(EXIT.no, "not-written", `cannot write the file: ${(error as Error).message}`);
  }
}

/** The file that writing to `path` would reach, even if it does not exist yet. */
export async function followLinks(path: string): Promise<string> {
  try {
    // Unlike `realpath`, this fails for a link that the system forbids following, such as another user's in `/tmp`.
    await files.stat(path);
    return await files.realpath(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") return path;
    const target = await files.readlink(path).catch(() => undefined);
    return target === undefined ? path : followLinks(resolve(await files.realpath(dirname(path)), target));
  }
}

/** Writes all pieces, one after the other. */
export async function writeAll<T>(
  pieces: AsyncGenerator<Uint8Array, T, void>,
  write: (bytes: Uint8Array) => Promise<void>,
): Promise<WrittenBytes<T>> {
  let bytes = 0;
  try {
    for (;;) {
      const next = await pieces.next();
      if (next.done === true) return { bytes, result: next.value };
      await write(next.value);
      bytes += next.value.length;
    }
  } finally {
    await pieces.return(undefined as T).catch(() => undefined);
  }
}

/**
 * Rejects a target that must not be replaced, such as `/dev/null`.
 *
 * @throws `CliFailure`
 */
async function checkTarget(path: string): Promise<void> {
  const found = await files.stat(path).catch(() => undefined);
  if (found === undefined || found.isFile()) return;
  throw wrongUsage(
    "FILE exists and is not a regular file or a pipe: choose a different name, or pass `-` for standard output",
  );
}

/** @throws `CliFailure` if a different process has started writing the same file */
async function checkOwner(part: string, own: Stats): Promise<void> {
  if (await isAt(part, own)) return;
  throw new CliFailure(EXIT.no, "not-written", "another process is writing the same file");
}

async function isAt(path: string, own: Stats): Promise<boolean> {
  const found = await files.stat(path).catch(() => undefined);
  return found !== undefined && isSameFile(found, own);
}
