/** Reads the bytes that the application passes as `from`. */
import { type ErrorDetails, type MosaikError, mosaikError } from "../../env/index.ts";
import { checkNotSqlDump } from "../../groups/index.ts";

const CHUNK_BYTES_MAX = 1_024 * 1_024;
const START_BYTES = 100;
const EXPORT_MAGIC = "mosaikex";

export function importRefused(
  reason: ErrorDetails["snapshot-refused"]["reason"],
  message: string,
  cause?: unknown,
): MosaikError {
  return mosaikError("snapshot-refused", message, { outcome: "not-applied", details: { reason }, cause });
}

/**
 * Yields at least one chunk, and none so large that copying it matters.
 *
 * @throws `snapshot-refused`
 */
export async function* chunksOfSource(
  source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, void> {
  let start = "";
  yield new Uint8Array(0);
  try {
    for await (const bytes of source instanceof Uint8Array ? [source] : source) {
      if (!(bytes instanceof Uint8Array)) throw new TypeError(`\`from\` must yield bytes, got a ${typeof bytes}`);
      start += String.fromCharCode(...bytes.subarray(0, START_BYTES - start.length));
      if (start.startsWith(EXPORT_MAGIC)) break;
      for (let at = 0; at < bytes.length; at += CHUNK_BYTES_MAX) yield bytes.subarray(at, at + CHUNK_BYTES_MAX);
    }
  } catch (cause) {
    throw importRefused("source-failed", `reading the file to import failed: ${cause}`, cause);
  }
  checkNotSqlDump(start);
  if (start.startsWith(EXPORT_MAGIC))
    throw importRefused("other-machine", "this is an export of a group, not a SQLite file");
}
