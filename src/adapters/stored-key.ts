import { createHash } from "node:crypto";
import { LIMITS } from "../env/index.ts";

/** No URL, header or cookie can contain a NUL, so ordinary keys do not start with this. */
const HASHED = "\0sha256:";

/**
 * Maps any string to a valid collection key. A key that collections accept stays unchanged, so existing data is still
 * found. One that is too long or contains a lone surrogate is replaced by its hash.
 */
export function storedKey(key: string): string {
  // Other types are left to the collection, which accepts numbers and explains what is wrong with the rest.
  if (typeof key !== "string") return key;
  if (Buffer.byteLength(key) <= LIMITS.collectionKeyBytesMax && key.isWellFormed()) return key;
  // UTF-8 would turn all lone surrogates into the same character.
  return HASHED + createHash("sha256").update(key, "utf16le").digest("base64url");
}
