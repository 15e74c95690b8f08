import { type BigIntStats, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { badOption, LIMITS } from "../../env/index.ts";

/**
 * Reads the inputs of one build, and detects those that change meanwhile. Each error names the option that led to the
 * file.
 */
export class InputFiles {
  readonly #seen = new Map<string, { readonly option: string; readonly stamp: string }>();

  read(option: string, path: string): Buffer {
    const stats = this.#recordFileStamp(option, path);
    if (!stats.isFile()) throw badOption(option, `must be a file, but ${path} is not`);
    if (stats.size > LIMITS.tdxImageBytesMax)
      throw badOption(option, `includes ${path}, which is too large for an image: ${stats.size} bytes`);
    return reading(option, () => readFileSync(path));
  }

  /** The names in a folder, sorted. */
  list(option: string, path: string): readonly string[] {
    if (!this.#recordFileStamp(option, path).isDirectory())
      throw badOption(option, `must be a folder, but ${path} is not`);
    const names = reading(option, () => readdirSync(path, "buffer")).sort(Buffer.compare);
    const invalid = names.find((name) => !Buffer.from(name.toString()).equals(name));
    if (invalid !== undefined)
      throw badOption(option, `includes ${path}/${invalid}, whose name is not UTF-8: rename it`);
    return names.map(String);
  }

  realPath(option: string, path: string): string {
    return reading(option, () => realpathSync.native(path));
  }

  /** An image that mixes old and new files could never be built again. */
  checkUnchanged(): void {
    for (const [path, { option, stamp }] of this.#seen) {
      if (stampOf(statSync(path, { bigint: true, throwIfNoEntry: false })) !== stamp)
        throw badOption(
          option,
          `includes ${path}, which changed during the build: stop what writes it, and build again`,
        );
    }
  }

  #recordFileStamp(option: string, path: string): BigIntStats {
    const stats = reading(option, () => statSync(path, { bigint: true }));
    if (!this.#seen.has(path)) this.#seen.set(path, { option, stamp: stampOf(stats) });
    return stats;
  }
}

function stampOf(stats: BigIntStats | undefined): string {
  return `${stats?.ino} ${stats?.size} ${stats?.mtimeNs}`;
}

export function reading<T>(option: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw badOption(option, `cannot be read: ${(error as Error).message}`);
  }
}
