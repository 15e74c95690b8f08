import type { Term } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";

/** Frames for merging groups that nodes formed alone before discovering each other. Version 0.1.0 members skip them. */
export type MergeFrame =
  /**
   * Asks whether the sender's members may join the receiver's incarnation. The sender leads an incarnation that one node formed alone, and acknowledges nothing
   * more until the reply arrives.
   */
  | {
      readonly type: "merge-ask";
      /** The sender's incarnation. */
      readonly incarnation: IncarnationId;
      readonly request: number;
      /** The term in which the sender leads. */
      readonly term: Term;
      readonly isOpen: boolean;
      /** The sender may have answered strong reads. */
      readonly hasAnswered: boolean;
      /** What the sender adds to its term for the application. Since 0.3.0. */
      readonly termBase?: number;
    }
  /**
   * Answers `merge-ask`. If `isTaken`, the asking members may join: the sender leads in the later term `term`, and its state contradicts nothing that they
   * acknowledged.
   */
  | { readonly type: "merge-reply"; readonly request: number; readonly term: Term; readonly isTaken: boolean };

/** The frames' numbers on the wire, which never change. */
export const MERGE_FRAMES: Readonly<Record<MergeFrame["type"], number>> = {
  "merge-ask": 57,
  "merge-reply": 58,
};

/** @returns the frame's number */
export function writeMergeFrame(writer: ByteWriter, frame: MergeFrame): number {
  if (frame.type === "merge-ask") writer.id(frame.incarnation);
  writer.varint(frame.request).varint(frame.term);
  if (frame.type === "merge-ask") writer.bool(frame.isOpen).bool(frame.hasAnswered);
  else writer.bool(frame.isTaken);
  if (frame.type === "merge-ask" && frame.termBase !== undefined) writer.varint(frame.termBase);
  return MERGE_FRAMES[frame.type];
}

/** Returns undefined for a frame of another family. Later versions may append fields. @throws DecodeError */
export function readMergeFrame(kind: number, reader: ByteReader): MergeFrame | undefined {
  switch (kind) {
    case MERGE_FRAMES["merge-ask"]:
      return {
        type: "merge-ask",
        incarnation: reader.id() as IncarnationId,
        request: reader.varint(),
        term: reader.varint(),
        isOpen: reader.bool(),
        hasAnswered: reader.bool(),
        ...(reader.remaining > 0 ? { termBase: reader.varint(2 ** 52) } : {}),
      };
    case MERGE_FRAMES["merge-reply"]:
      return { type: "merge-reply", request: reader.varint(), term: reader.varint(), isTaken: reader.bool() };
    default:
      return undefined;
  }
}
