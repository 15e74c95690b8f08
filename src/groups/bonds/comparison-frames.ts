import type { PeerId } from "../../identity/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";

/** Maximum digests per frame. */
export const DIGESTS_MAX = 1_024;
/** Maximum majority members listed per frame. The receiver needs only one to copy the state from. */
export const MAJORITY_MAX = 64;
const DIGEST_BYTES = 4;

/** A digest of a replica at one position. It is equal on all replicas unless they have diverged. */
export interface Digest {
  /** The number of commands applied. */
  readonly position: number;
  /** True for a digest of the state after these commands, false for one of the outcome of the last command. */
  readonly isState: boolean;
  /** A 32-bit number. */
  readonly digest: number;
}

/** Frames that let the leader detect diverged replicas. Version 0.1.0 members skip them. */
export type ComparisonFrame =
  /** Sent to the leader once a second. */
  | {
      readonly type: "digests";
      readonly incarnation: IncarnationId;
      /** How many times the sending process has replaced its diverged state with another member's. */
      readonly repairs: number;
      /** The digests by ascending position. */
      readonly digests: readonly Digest[];
    }
  /** Sent by the leader to a member whose state differs from the majority's. `majority` lists members with the correct state. */
  | { readonly type: "state-differs"; readonly incarnation: IncarnationId; readonly majority: readonly PeerId[] };

/** The frames' numbers on the wire, which never change. */
export const COMPARISON_FRAMES: Readonly<Record<ComparisonFrame["type"], number>> = {
  digests: 53,
  "state-differs": 54,
};

export function writeComparisonFrame(writer: ByteWriter, frame: ComparisonFrame): void {
  writer.id(frame.incarnation);
  if (frame.type === "state-differs") {
    writer.varint(frame.majority.length);
    for (const peer of frame.majority) writer.id(peer);
    return;
  }
  writer.varint(frame.repairs).varint(frame.digests.length);
  let before = 0;
  for (const { position, isState, digest } of frame.digests) {
    writer
      .varint(position - before)
      .bool(isState)
      .u32(digest);
    before = position;
  }
}

/** Returns undefined for a frame of another family. Later versions may append fields. @throws DecodeError */
export function readComparisonFrame(kind: number, reader: ByteReader): ComparisonFrame | undefined {
  switch (kind) {
    case COMPARISON_FRAMES.digests:
      return {
        type: "digests",
        incarnation: reader.id() as IncarnationId,
        repairs: reader.varint(),
        digests: readDigests(reader),
      };
    case COMPARISON_FRAMES["state-differs"]: {
      const incarnation = reader.id() as IncarnationId;
      const majority: PeerId[] = [];
      for (let left = reader.count(MAJORITY_MAX, 32); left > 0; left--) majority.push(reader.id() as PeerId);
      return { type: "state-differs", incarnation, majority };
    }
    default:
      return undefined;
  }
}

function readDigests(reader: ByteReader): Digest[] {
  const digests: Digest[] = [];
  let position = 0;
  for (let left = reader.count(DIGESTS_MAX, 2 + DIGEST_BYTES); left > 0; left--) {
    position += reader.varint(Number.MAX_SAFE_INTEGER - position);
    digests.push({ position, isState: reader.bool(), digest: reader.u32() });
  }
  return digests;
}
