import { LIMITS } from "../../env/index.ts";
import type { Index } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";

/**
 * Why a provider ended a session.
 *
 * - `failed`: its code threw, or a request was invalid or exceeded a limit.
 * - `unsupported`: its state machine has no `sync`, or a different version.
 * - `gone`: it no longer has the snapshot.
 * - `busy`: it serves too many sessions.
 */
export type SyncRefusal = (typeof REFUSALS)[number];
const REFUSALS = ["failed", "unsupported", "gone", "busy"] as const;

/** Frames of a custom state sync. Sent only to peers that announce `GROUP_FEATURE.stateSync`. The member that is behind numbers its sessions. */
export type SyncFrame =
  /** Opens a session for the offered snapshot of this index, and ends the sender's previous one. */
  | { readonly type: "sync-open"; readonly session: number; readonly incarnation: IncarnationId; readonly index: Index }
  /** Asks for the next of the snapshot's parts that precede the state machine's chunks. The reply is empty after the last one. */
  | { readonly type: "sync-head"; readonly session: number }
  /** `[name, input]` as MessagePack. */
  | { readonly type: "sync-request"; readonly session: number; readonly data: Uint8Array }
  /** Answers the oldest unanswered `sync-head` or `sync-request`. */
  | { readonly type: "sync-reply"; readonly session: number; readonly data: Uint8Array }
  /** Sent by the member that opened the session. */
  | { readonly type: "sync-close"; readonly session: number }
  /** Sent by the provider, at any time. */
  | { readonly type: "sync-refused"; readonly session: number; readonly reason: SyncRefusal };

/** The frames' numbers on the wire, which never change. */
export const SYNC_FRAMES = {
  "sync-open": 64,
  "sync-head": 65,
  "sync-request": 66,
  "sync-reply": 67,
  "sync-close": 68,
  "sync-refused": 69,
} as const satisfies Record<SyncFrame["type"], number>;

export function isSyncFrame(frame: { readonly type: string }): frame is SyncFrame {
  return Object.hasOwn(SYNC_FRAMES, frame.type);
}

/** @returns the frame's number */
export function writeSyncFrame(writer: ByteWriter, frame: SyncFrame): number {
  writer.varint(frame.session);
  if (frame.type === "sync-open") writer.id(frame.incarnation).varint(frame.index);
  else if (frame.type === "sync-refused") writer.u8(REFUSALS.indexOf(frame.reason));
  else if ("data" in frame) writer.bytes(frame.data);
  return SYNC_FRAMES[frame.type];
}

/** Returns undefined for a frame of another family. Later versions may append fields, and add reasons, which count as `failed`. @throws DecodeError */
export function readSyncFrame(kind: number, reader: ByteReader): SyncFrame | undefined {
  if (kind < SYNC_FRAMES["sync-open"] || kind > SYNC_FRAMES["sync-refused"]) return undefined;
  const session = reader.varint();
  switch (kind) {
    case SYNC_FRAMES["sync-open"]:
      return { type: "sync-open", session, incarnation: reader.id() as IncarnationId, index: reader.varint() };
    case SYNC_FRAMES["sync-head"]:
      return { type: "sync-head", session };
    case SYNC_FRAMES["sync-request"]:
      return { type: "sync-request", session, data: reader.bytesCopy(LIMITS.syncMessageBytesMax) };
    case SYNC_FRAMES["sync-reply"]:
      return { type: "sync-reply", session, data: reader.bytesCopy(LIMITS.syncMessageBytesMax) };
    case SYNC_FRAMES["sync-close"]:
      return { type: "sync-close", session };
    default:
      return { type: "sync-refused", session, reason: REFUSALS[reader.u8()] ?? "failed" };
  }
}
