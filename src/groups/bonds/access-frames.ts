import { type ByteReader, type ByteWriter, cutText } from "../../wire/index.ts";

const REASON_BYTES_MAX = 240;

/** Frames about who may do what. Members of 988204b skip them. */
export type AccessFrame =
  /** The leader takes no session and no command of the receiver, and ends the sessions that it has. `reason` is what the leader's rule says. */
  { readonly type: "write-refused"; readonly reason: string };

/** The frames' numbers on the wire, which never change. */
export const ACCESS_FRAMES: Readonly<Record<AccessFrame["type"], number>> = {
  "write-refused": 62,
};

export function isAccessFrame(frame: { readonly type: string }): frame is AccessFrame {
  return Object.hasOwn(ACCESS_FRAMES, frame.type);
}

/** @returns the frame's number */
export function writeAccessFrame(writer: ByteWriter, frame: AccessFrame): number {
  writer.text(cutText(frame.reason, REASON_BYTES_MAX));
  return ACCESS_FRAMES[frame.type];
}

/** Returns undefined for a frame of another family. Later versions may append fields. @throws DecodeError */
export function readAccessFrame(kind: number, reader: ByteReader): AccessFrame | undefined {
  if (kind !== ACCESS_FRAMES["write-refused"]) return undefined;
  // The reason goes into errors and logs, so it is reduced to one line.
  return { type: "write-refused", reason: reader.text(REASON_BYTES_MAX).replace(/\p{Cc}/gu, " ") };
}
