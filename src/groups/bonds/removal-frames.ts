import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { StoreId } from "../../storage/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";
import { memberId, peerOf, storeOf } from "../entries/index.ts";

/**
 * The leader's answer to an operator's request to remove a voter.
 *
 * - `answers`: the voter is alive.
 * - `needed`: it is alive, and the other voters would have no quorum without it.
 * - `heard-lately`: it is unresponsive, but may still come back.
 * - `due`: the leader is removing it now.
 * - `not-allowed`: the requester is neither a voter nor allowed to write.
 */
export type RemovalAnswer = (typeof ANSWERS)[number];
const ANSWERS = ["due", "answers", "needed", "heard-lately", "not-allowed"] as const;

/** Frames with which an operator's node asks the leader to remove a lost voter. Sent only to peers that announce `GROUP_FEATURE.removal`. */
export type RemovalFrame =
  /** Requests the removal. Repeated while the operator waits, because the request expires quickly on the leader. */
  | { readonly type: "remove-voter"; readonly voter: MemberId }
  /** `waitMs`: the time until a recently seen voter counts as lost, if it stays unresponsive. */
  | {
      readonly type: "remove-voter-reply";
      readonly voter: MemberId;
      readonly answer: RemovalAnswer;
      readonly waitMs: number;
    };

/** The frames' numbers on the wire, which never change. */
export const REMOVAL_FRAMES: Readonly<Record<RemovalFrame["type"], number>> = {
  "remove-voter": 60,
  "remove-voter-reply": 61,
};

export function isRemovalFrame(frame: { readonly type: string }): frame is RemovalFrame {
  return Object.hasOwn(REMOVAL_FRAMES, frame.type);
}

/** @returns the frame's number */
export function writeRemovalFrame(writer: ByteWriter, frame: RemovalFrame): number {
  writer.id(peerOf(frame.voter)).id(storeOf(frame.voter));
  if (frame.type === "remove-voter-reply") writer.u8(ANSWERS.indexOf(frame.answer)).varint(frame.waitMs);
  return REMOVAL_FRAMES[frame.type];
}

/** Returns undefined for a frame of another family, and for an answer of a later version. Later versions may append fields. @throws DecodeError */
export function readRemovalFrame(kind: number, reader: ByteReader): RemovalFrame | undefined {
  if (kind !== REMOVAL_FRAMES["remove-voter"] && kind !== REMOVAL_FRAMES["remove-voter-reply"]) return undefined;
  const voter = memberId(reader.id() as PeerId, reader.id() as StoreId);
  if (kind === REMOVAL_FRAMES["remove-voter"]) return { type: "remove-voter", voter };
  const answer = ANSWERS[reader.u8()];
  const waitMs = reader.varint();
  return answer === undefined ? undefined : { type: "remove-voter-reply", voter, answer, waitMs };
}
