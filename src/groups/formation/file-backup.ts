import { MosaikError, mosaikError, orAborted } from "../../env/index.ts";
import { holdsCommands } from "../log/entry-codec.ts";
import type { StateFile } from "../machine/state-file.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import type { Currency, ExportSummary } from "./state-export.ts";

const READ_BYTES = 1_024 * 1_024;

/**
 * The backup of a state in a file is that file, with every command that this member has applied, or up to one that
 * blocks it.
 *
 * @throws `snapshot-refused`, `storage-full`; the reason of `signal`
 */
export async function* backUpFile(
  file: StateFile,
  { driver: { raft }, replica }: RaftNode,
  currency: Currency,
  signal: AbortSignal | undefined,
  noState: () => Error,
): AsyncGenerator<Uint8Array, ExportSummary, void> {
  const { position, index } = replica;
  const tail = raft.entriesFrom(Math.max(index, raft.base.index) + 1, raft.last.index, Number.MAX_SAFE_INTEGER);
  const later = tail.filter(holdsCommands).length;
  const mayLackWrites = currency !== "confirmed";
  const freezing = file.backup(true);
  // The freeze may begin after the caller has given up, and a caller that aborts may never resume this generator.
  const thaw = (): Promise<void> => freezing.then((frozen) => frozen.close()).catch(() => undefined);
  signal?.addEventListener("abort", thaw);
  try {
    const frozen = await (signal === undefined ? freezing : orAborted(freezing, signal));
    // After a restart, the file is ahead of a replica that has no leader yet.
    const filePosition = Math.max(position, frozen.position ?? 0);
    // A member that lost its store, or is still copying the database, has an empty file. That must not replace the
    // operator's last backup.
    if (filePosition === 0 && currency !== "confirmed") throw noState();
    for (let at = 0; at < frozen.bytes; at += READ_BYTES) {
      signal?.throwIfAborted();
      yield await frozen.read(at, Math.min(READ_BYTES, frozen.bytes - at));
    }
    const { blockedAt = Number.POSITIVE_INFINITY } = frozen;
    if (blockedAt <= position) return { position: blockedAt - 1, entriesLeftOut: position - blockedAt + 1 + later };
    return { position: filePosition, entriesLeftOut: mayLackWrites ? later : undefined };
  } catch (cause) {
    // The file reports every failed call as `storage-full`.
    if (file.damage === undefined || !MosaikError.is(cause, "storage-full")) throw cause;
    const text = `${file.damage}, so check the disk, and back up a different member or restore an earlier backup`;
    throw mosaikError("snapshot-refused", text, { outcome: "not-applied", details: { reason: "damaged" }, cause });
  } finally {
    signal?.removeEventListener("abort", thaw);
    void thaw();
  }
}
