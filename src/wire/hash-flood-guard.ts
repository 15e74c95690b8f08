/** A map with no more keys than this is fast, whatever the keys are. */
export const SMALL_TABLE_KEYS_MAX = 256;
/** Ordinary numbers need two or three comparisons per key. */
const COMPARISONS_PER_KEY_MAX = 32;

/**
 * Detects numeric keys that were chosen to make a map or set slow (hash flooding). V8's hash for numbers is
 * predictable, so a peer can choose keys that all collide. V8 then compares each key with all earlier ones: 65,536 such
 * keys take eight seconds. This class counts the comparisons that V8 will make. Strings are safe, because their hash is
 * secret.
 *
 * The rule must never change, because all replicas have to reject the same values.
 */
export class HashFloodGuard {
  /** Number of keys in each of V8's hash buckets. V8 has a bucket for every two keys. */
  readonly #counts: Uint32Array;
  readonly #areAllChecked: boolean;
  #keys = 0;
  #comparisons = 0;

  /**
   * @param keysMax - number of keys or items, at least 1
   * @param areAllChecked - if false, only bigints of more than 64 bits are checked, of which V8 hashes 64 bits. Stored
   * values of form 1 may have any other numbers
   */
  constructor(keysMax: number, areAllChecked: boolean) {
    this.#areAllChecked = areAllChecked;
    this.#counts = new Uint32Array(2 ** Math.max(0, 31 - Math.clz32(keysMax - 1)));
  }

  /** Counts a key. Returns false if the keys so far are too slow to find. */
  add(key: unknown): boolean {
    if (typeof key !== "bigint" && typeof key !== "number") return true;
    if (!this.#areAllChecked && (typeof key === "number" || !isLong(key))) return true;
    const place = hashOf(key) & (this.#counts.length - 1);
    const others = this.#counts[place] as number;
    this.#counts[place] = others + 1;
    this.#keys += 1;
    this.#comparisons += others;
    return this.#comparisons <= COMPARISONS_PER_KEY_MAX * (this.#keys + SMALL_TABLE_KEYS_MAX);
  }
}

function isLong(key: bigint): boolean {
  return BigInt.asIntN(64, key) !== key && BigInt.asUintN(64, key) !== key;
}

const halves = new DataView(new ArrayBuffer(8));

/**
 * The relevant bits of the hash that V8 computes for a number: `ComputeUnseededHash` for 32-bit integers, and
 * `ComputeLongHash` for all others.
 */
export function hashOf(key: number | bigint): number {
  if (typeof key === "bigint") return longHash(Number(BigInt.asIntN(32, key >> 32n)), Number(BigInt.asIntN(32, key)));
  if (key >> 0 === key) return shortHash(key);
  halves.setFloat64(0, key);
  return longHash(halves.getInt32(0), halves.getInt32(4));
}

function shortHash(key: number): number {
  let hash = (~key + (key << 15)) | 0;
  hash ^= hash >>> 12;
  hash = (hash + (hash << 2)) | 0;
  hash ^= hash >>> 4;
  hash = Math.imul(hash, 2057);
  return hash ^ (hash >>> 16);
}

/** The two halves of the 64-bit integer that `longHash` computes with. `multiply` and `mix` change both. */
let high = 0;
let low = 0;

function longHash(ofHigh: number, ofLow: number): number {
  high = ofHigh;
  low = ofLow;
  multiply(2 ** 18 - 1, -1);
  mix(31);
  multiply(21);
  mix(11);
  multiply(65);
  mix(22);
  return low;
}

function multiply(factor: number, more = 0): void {
  const product = (low >>> 0) * factor + more;
  high = (Math.imul(high, factor) + Math.floor(product / 2 ** 32)) | 0;
  low = product | 0;
}

function mix(bits: number): void {
  low ^= (low >>> bits) | (high << (32 - bits));
  high ^= high >>> bits;
}
