import { LIMITS } from "../../env/index.ts";
import { decodeMessagePack, encodeMessagePack, type ValueForm } from "../../wire/index.ts";

/**
 * An upper estimate of what a frame adds to its message. It also makes empty messages count toward a session's total.
 */
const FRAME_BYTES = 16;

/**
 * @param name - names the value in errors
 * @throws `not-encodable`; RangeError if it is too large
 */
export function encodeSyncMessage(value: unknown, name: string, formMax: ValueForm = 2): Uint8Array {
  const { bytes } = encodeMessagePack(value, formMax, name);
  const max = LIMITS.syncMessageBytesMax;
  if (bytes.length <= max) return bytes;
  throw new RangeError(`a sync ${name} must be at most ${max} bytes, got ${bytes.length}: use more, smaller requests`);
}

/** @throws DecodeError */
export function decodeSyncMessage(data: Uint8Array): unknown {
  return decodeMessagePack(data, 3);
}

/** The bytes that a frame counts for. */
export function bytesOf(frame: { readonly type: string; readonly data?: Uint8Array }): number {
  return FRAME_BYTES + (frame.data?.length ?? 0);
}

/**
 * The bytes that a session may transfer in both directions. Beyond the size of the snapshot, fetching that is cheaper.
 */
export function sessionBytesMax(snapshotBytes: number): number {
  return snapshotBytes + LIMITS.syncExtraBytesMax;
}
