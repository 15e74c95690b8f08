import { LIMITS } from "../../env/index.ts";
import type { UniqueId } from "../../identity/index.ts";
import type { Beat, LogPosition, SeatChange } from "../../raft/index.ts";
import { type ByteReader, type ByteWriter, DecodeError } from "../../wire/index.ts";
import { readLogPosition, writeLogPosition } from "./raft-codec.ts";

/** A leader's request to hibernate. */
export interface SeatOffer {
  readonly group: UniqueId;
  /** As in a Raft frame. */
  readonly binding: Uint8Array;
  /** The end of the log. It is committed, and its term is the leader's. */
  readonly last: LogPosition;
}

/**
 * The heartbeat of two nodes, over the link of any of their groups. Sent only to peers that announce
 * `GROUP_FEATURE.hibernation`.
 */
export interface BeatFrame extends Beat<SeatOffer> {
  readonly type: "beat";
  /** The receiver should send its next beat immediately. */
  readonly wantsReply: boolean;
}

/** The position in this list is the number on the wire. */
const CHANGE_TYPES = ["offer", "release", "leave"] as const;
const BINDING_BYTES = 8;

export function writeBeatFrame(writer: ByteWriter, frame: BeatFrame): void {
  writer.varint(frame.from).varint(frame.to).varint(frame.number).varint(frame.echo).bool(frame.wantsReply);
  writer.varint(frame.changes.length);
  for (const change of frame.changes) {
    writer.u8(CHANGE_TYPES.indexOf(change.type)).varint(change.since).varint(change.seat);
    if (change.type !== "offer") continue;
    writer.id(change.offer.group).fixed(change.offer.binding);
    writeLogPosition(writer, change.offer.last);
  }
}

/**
 * Later versions may append fields.
 *
 * @throws DecodeError
 */
export function readBeatFrame(reader: ByteReader): BeatFrame {
  const from = reader.varint();
  if (from === 0) throw new DecodeError("a beat must name its sender's session");
  const to = reader.varint();
  const number = reader.varint();
  const echo = reader.varint();
  const wantsReply = reader.bool();
  const changes: SeatChange<SeatOffer>[] = [];
  for (let left = reader.count(LIMITS.seatChangesMax, 3); left > 0; left--) changes.push(readChange(reader));
  return { type: "beat", from, to, number, echo, wantsReply, changes };
}

function readChange(reader: ByteReader): SeatChange<SeatOffer> {
  const type = CHANGE_TYPES[reader.u8()];
  // Skipping it could keep a seat that the peer has ended.
  if (type === undefined) throw new DecodeError("unknown kind of change in a beat");
  const since = reader.varint();
  const seat = reader.varint();
  if (type !== "offer") return { type, since, seat };
  const group = reader.id();
  const binding = Uint8Array.from(reader.fixed(BINDING_BYTES));
  return { type, since, seat, offer: { group, binding, last: readLogPosition(reader) } };
}
