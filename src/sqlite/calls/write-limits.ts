/**
 * The limits of a command's size. Its sender fixes them, because members have different disks, and all must reach the
 * same result.
 */
import type { SqlCommand } from "../sql/command-format.ts";

/** A delete can add pages, for example to a full-text index, and must still work in a full database. */
const DELETE_GROWTH_BYTES = 1_024 * 1_024;
/**
 * Senders with similar volumes arrive at the same limit, so that the failure of a migration also answers their copies.
 */
const SIGNIFICANT_BITS = 5;

interface FileSpace {
  readonly bytes: number;
  readonly spaceBytes?: number | undefined;
}

export function limitsOf(
  { version, maxBytes }: Pick<SqlCommand, "version" | "maxBytes">,
  file: FileSpace,
  isDelete: boolean,
): Pick<SqlCommand, "maxBytes" | "spaceBytes"> {
  const allow = (bytes: number): number => (isDelete ? Math.max(bytes, file.bytes + DELETE_GROWTH_BYTES) : bytes);
  if (file.spaceBytes === undefined) return { maxBytes: allow(maxBytes) };
  if (version >= 2) return { maxBytes: allow(maxBytes), spaceBytes: allow(file.spaceBytes) };
  // Version 1 can only limit the file. A new page needs space in the journal first.
  return { maxBytes: allow(Math.min(maxBytes, roundDown((file.bytes + file.spaceBytes) / 2))) };
}

function roundDown(bytes: number): number {
  const unit = 2 ** Math.max(0, Math.floor(bytes).toString(2).length - SIGNIFICANT_BITS);
  return bytes - (bytes % unit);
}
