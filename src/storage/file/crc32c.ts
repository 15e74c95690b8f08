/** Castagnoli's polynomial, reflected (RFC 3720, appendix B.4). */
const POLYNOMIAL = 0x82f63b78;
/** Bytes that one step processes, with one table for each ("slicing by 16"). */
const SLICE = 16;
/** Shorter input is read byte by byte, because creating a `DataView` would take longer. */
const WORDS_FROM_BYTES = 64;
const TABLES = makeTables();

/** `TABLES[k * 256 + b]` is the effect of byte `b` on the checksum when `k` bytes follow it. */
function makeTables(): Int32Array {
  const tables = new Int32Array(SLICE * 256);
  for (let byte = 0; byte < 256; byte++) {
    let value = byte;
    for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ POLYNOMIAL : value >>> 1;
    tables[byte] = value;
  }
  for (let at = 256; at < tables.length; at++) {
    const shorter = tables[at - 256] ?? 0;
    tables[at] = (shorter >>> 8) ^ (tables[shorter & 255] ?? 0);
  }
  return tables;
}

/**
 * Returns the CRC-32C of bytes[from, to). `seed` is the checksum of the bytes before them, or any number that the
 * checksum should cover.
 */
export function crc32c(bytes: Uint8Array, from = 0, to = bytes.length, seed = 0): number {
  let crc = ~seed;
  let at = from;
  if (to - from >= WORDS_FROM_BYTES) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, to);
    for (const end = to - SLICE; at <= end; at += SLICE) {
      crc =
        effectOf(crc ^ view.getInt32(at, true), 12) ^
        effectOf(view.getInt32(at + 4, true), 8) ^
        effectOf(view.getInt32(at + 8, true), 4) ^
        effectOf(view.getInt32(at + 12, true), 0);
    }
  }
  for (; at < to; at++) crc = (TABLES[(crc ^ (bytes[at] as number)) & 255] as number) ^ (crc >>> 8);
  return ~crc >>> 0;
}

/** The effect of four bytes on the checksum when `following` bytes come after them. */
function effectOf(word: number, following: number): number {
  const base = following * 256;
  return (
    (TABLES[base + 768 + (word & 255)] as number) ^
    (TABLES[base + 512 + ((word >>> 8) & 255)] as number) ^
    (TABLES[base + 256 + ((word >>> 16) & 255)] as number) ^
    (TABLES[base + (word >>> 24)] as number)
  );
}
