/** The predicate of a sentence about a text for which `isGarbled` is true. */
export const NOT_UTF8 = "is not UTF-8 text, and may be UTF-16 or binary; save it as UTF-8";

/**
 * Whether a string was read as UTF-8 from bytes in a different encoding. Node replaces invalid bytes with U+FFFD, and
 * UTF-16 without a byte order mark can be valid UTF-8 with NUL bytes.
 */
export function isGarbled(text: string): boolean {
  return text.includes("\0") || text.includes("\ufffd");
}
