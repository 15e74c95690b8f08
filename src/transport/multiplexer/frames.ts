import { ByteReader, ByteWriter, FRAME_HEADER_BYTES, writeFrameHeader } from "../../wire/index.ts";
import type { Protocol } from "../types.ts";

export const CARRIER_PROTOCOL: Protocol = "mosaik/carrier/1";

/**
 * Kinds of frames on a carrier. Receivers skip unknown kinds. All kinds but `bytes` may get more fields at their end.
 */
export const FRAME = {
  /** Opens a stream: id (u32), protocol (text). */
  open: 16,
  /** Data: id, then bytes up to the end of the frame. */
  bytes: 17,
  /** Credit: id, and how many more bytes the peer may send (u32). */
  room: 18,
  /** Half-close: id. */
  end: 19,
  /** The stream with this id is gone, or its protocol cannot be multiplexed. */
  destroyed: 20,
} as const;

const ID_BYTES = 4;
const PROTOCOL_BYTES_MAX = 256;

export type CarrierFrame =
  | { readonly type: "open"; readonly id: number; readonly protocol: Protocol }
  | { readonly type: "bytes"; readonly id: number; readonly bytes: Uint8Array }
  | { readonly type: "room"; readonly id: number; readonly bytes: number }
  | { readonly type: "end" | "destroyed"; readonly id: number };

export function encodeOpen(id: number, protocol: Protocol): Uint8Array {
  return new ByteWriter().u32(id).text(protocol).finish();
}

export function encodeRoom(id: number, bytes: number): Uint8Array {
  return new ByteWriter().u32(id).u32(bytes).finish();
}

/** Encodes the payload of `end` and `destroyed`. */
export function encodeId(id: number): Uint8Array {
  return new ByteWriter(ID_BYTES).u32(id).finish();
}

/** Encodes the beginning of a `bytes` frame. The `length` bytes follow it. */
export function beginBytes(id: number, length: number): Uint8Array {
  const head = Buffer.allocUnsafe(FRAME_HEADER_BYTES + ID_BYTES);
  writeFrameHeader(head, 0, FRAME.bytes, ID_BYTES + length);
  head.writeUInt32BE(id, FRAME_HEADER_BYTES);
  return head;
}

/**
 * Returns undefined for a kind that a later version may have added.
 *
 * @throws DecodeError
 */
export function decodeCarrierFrame(kind: number, payload: Uint8Array): CarrierFrame | undefined {
  const reader = new ByteReader(payload);
  switch (kind) {
    case FRAME.open:
      return { type: "open", id: reader.u32(), protocol: reader.text(PROTOCOL_BYTES_MAX) };
    case FRAME.bytes:
      return { type: "bytes", id: reader.u32(), bytes: reader.rest() };
    case FRAME.room:
      return { type: "room", id: reader.u32(), bytes: reader.u32() };
    case FRAME.end:
      return { type: "end", id: reader.u32() };
    case FRAME.destroyed:
      return { type: "destroyed", id: reader.u32() };
    default:
      return undefined;
  }
}
