import { LIMITS } from "../../env/index.ts";
import { type ByteReader, type ByteWriter, cutText } from "../../wire/index.ts";

const REASON_BYTES_MAX = 240;
const PROOFS_BYTES_MAX = 32 * LIMITS.secretProofsMax;

/** Access control frames. Version 0.1.0 members skip them. */
export type AccessFrame =
  /** The leader rejects the receiver's sessions and commands, and ends its open sessions. `reason` comes from the leader's rule. */
  | { readonly type: "write-refused"; readonly reason: string }
  /** A 32-byte proof for each of the sender's group secrets. Replaces the proofs of any earlier frame. */
  | { readonly type: "secret-proofs"; readonly proofs: Uint8Array };

/** The frames' numbers on the wire, which never change. */
export const ACCESS_FRAMES: Readonly<Record<AccessFrame["type"], number>> = {
  "write-refused": 62,
  "secret-proofs": 63,
};

export function isAccessFrame(frame: { readonly type: string }): frame is AccessFrame {
  return Object.hasOwn(ACCESS_FRAMES, frame.type);
}

/** @returns the frame's number */
export function writeAccessFrame(writer: ByteWriter, frame: AccessFrame): number {
  if (frame.type === "secret-proofs") writer.bytes(frame.proofs);
  else writer.text(cutText(frame.reason, REASON_BYTES_MAX));
  return ACCESS_FRAMES[frame.type];
}

/** Returns undefined for a frame of another family. Later versions may append fields. @throws DecodeError */
export function readAccessFrame(kind: number, reader: ByteReader): AccessFrame | undefined {
  if (kind === ACCESS_FRAMES["secret-proofs"])
    return { type: "secret-proofs", proofs: reader.bytesCopy(PROOFS_BYTES_MAX) };
  if (kind !== ACCESS_FRAMES["write-refused"]) return undefined;
  // The reason goes into errors and logs, so it is reduced to one line.
  return { type: "write-refused", reason: reader.text(REASON_BYTES_MAX).replace(/\p{Cc}/gu, " ") };
}
