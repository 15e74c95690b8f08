import { hashSeed } from "../../../env/index.ts";

const [SEED_0, SEED_1] = hashSeed();

/**
 * A 32-bit hash with a secret seed, so that users cannot choose keys that collide. It uses the rounds of
 * HalfSipHash-1-3 on pairs of UTF-16 code units. Hashes differ between processes, so nothing that members must agree on
 * may depend on them.
 */
export function hashOfText(text: string): number {
  const { length } = text;
  const pairs = length >> 1;
  let v0 = SEED_0 | 0;
  let v1 = SEED_1 | 0;
  let v2 = SEED_0 ^ 0x6c796765;
  let v3 = SEED_1 ^ 0x74656462;
  // One round per pair, one for the length and an odd last unit, and three to finish.
  for (let round = 0; round < pairs + 4; round++) {
    let word = 0;
    if (round < pairs) word = text.charCodeAt(2 * round) | (text.charCodeAt(2 * round + 1) << 16);
    else if (round === pairs) word = (length << 16) | ((length & 1) === 0 ? 0 : text.charCodeAt(length - 1));
    else if (round === pairs + 1) v2 ^= 0xff;
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
    v0 = (v0 << 16) | (v0 >>> 16);
    v2 = (v2 + v3) | 0;
    v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
    v0 = (v0 + v3) | 0;
    v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
    v2 = (v2 << 16) | (v2 >>> 16);
    v0 ^= word;
  }
  return v1 ^ v3;
}
