import { blake3 } from "@noble/hashes/blake3.js";
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

/**
 * The id of a peer, network, group or stream: 32 bytes as 64 lower-case hex digits. An id is a string, so it works with
 * `===`, as a `Map` key and in JSON. `UniqueId.short` returns the first ten digits for display.
 */
export type UniqueId = string & { readonly "~id": true };
/** The id of a peer is its Ed25519 public key. */
export type PeerId = UniqueId & { readonly "~peer": true };

export const ID_BYTES = 32;
const HEX_64 = /^[0-9a-fA-F]{64}$/;

/** Functions that create and format ids. */
export const UniqueId = {
  /**
   * Turns a string into an id. A string of 64 hex digits is used as the id. Any other string is hashed (BLAKE3 of its
   * UTF-8 bytes).
   */
  from(text: string): UniqueId {
    return (HEX_64.test(text) ? text.toLowerCase() : bytesToHex(blake3(utf8ToBytes(text)))) as UniqueId;
  },
  /** The first ten digits, for logs and labels. */
  short(id: UniqueId): string {
    return id.slice(0, 10);
  },
  /** True for 64 lower-case hex digits. */
  is(text: unknown): text is UniqueId {
    return typeof text === "string" && /^[0-9a-f]{64}$/.test(text);
  },
  /** Derives a new id as `blake3(id ‖ part ‖ …)`. Strings are appended as UTF-8. */
  derive(id: UniqueId, ...parts: readonly (string | Uint8Array)[]): UniqueId {
    return hash(UniqueId.toBytes(id), ...parts);
  },
  /** Returns the 32 bytes that the id's hex digits encode. */
  toBytes(id: UniqueId): Uint8Array {
    return hexToBytes(id);
  },
  /**
   * Uses the bytes as the id, without hashing them.
   *
   * @throws `RangeError` unless there are exactly 32
   */
  fromBytes(bytes: Uint8Array): UniqueId {
    if (bytes.length !== ID_BYTES) throw new RangeError(`an id must have ${ID_BYTES} bytes, got ${bytes.length}`);
    return bytesToHex(bytes) as UniqueId;
  },
} as const;

/**
 * BLAKE3 of the concatenated parts. There are no length prefixes, so `("ab", "c")` and `("a", "bc")` have the same
 * hash.
 */
export function hashBytes(...parts: readonly (string | Uint8Array)[]): Uint8Array {
  return blake3(concatBytes(...parts.map((part) => (typeof part === "string" ? utf8ToBytes(part) : part))));
}

export function hash(...parts: readonly (string | Uint8Array)[]): UniqueId {
  return bytesToHex(hashBytes(...parts)) as UniqueId;
}

/** The id of the group, stream or service with this name in a network. */
export function idOfName(network: UniqueId, name: string): UniqueId {
  return UniqueId.derive(network, hashBytes(name));
}
