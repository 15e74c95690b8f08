/**
 * A cheap digest of the rows that SQLite writes. It detects a member that differs by accident, and is no defence
 * against a malicious one.
 */
import type { Sandbox } from "./sandbox.ts";
import { TYPE } from "./values.ts";

export const [DELETE, INSERT] = [9, 18];
const FNV_PRIME = 0x01000193;

export function mix(hash: number, word: number): number {
  const mixed = Math.imul(hash ^ word, 0xcc9e2d51) + 1;
  return mixed ^ (mixed >>> 15);
}

const mixInteger = (hash: number, integer: bigint): number =>
  mix(mix(hash, Number(BigInt.asIntN(32, integer))), Number(integer >> 32n));

export class RowDigest {
  value = 0;
  /** The size of the texts and blobs of the last row, as far as the digest has read them. */
  rowBytes = 0;
  readonly #box: Sandbox;
  readonly #db: number;
  readonly #out: number;

  constructor(box: Sandbox, db: number) {
    this.#box = box;
    this.#db = db;
    this.#out = box.c.malloc(8);
  }

  /**
   * Call it from the pre-update hook.
   *
   * @param table - the address of its name
   */
  addRow(action: number, table: number, oldRowid: bigint, newRowid: bigint): void {
    const { c, bytes } = this.#box;
    const isDelete = action === DELETE;
    let hash = mix(this.value, action);
    this.rowBytes = 0;
    for (let at = table; bytes[at] !== 0; at++) hash = mix(hash, bytes[at] as number);
    hash = mixInteger(hash, isDelete ? oldRowid : newRowid);
    // A rowid identifies a deleted row. In a table without rowids it is 0.
    const count = isDelete && oldRowid !== 0n ? 0 : c.sqlite3_preupdate_count(this.#db);
    const read = isDelete ? c.sqlite3_preupdate_old : c.sqlite3_preupdate_new;
    for (let i = 0; i < count; i++)
      if (read(this.#db, i, this.#out) === 0) hash = this.#mixValue(hash, this.#box.word(this.#out));
    this.value = hash;
  }

  #mixValue(before: number, value: number): number {
    const { c } = this.#box;
    const type = c.sqlite3_value_type(value);
    const hash = mix(before, type);
    if (type === TYPE.null) return hash;
    if (type === TYPE.integer) return mixInteger(hash, c.sqlite3_value_int64(value));
    if (type !== TYPE.real) return this.#mixBytes(hash, c.sqlite3_value_blob(value), c.sqlite3_value_bytes(value));
    this.#box.bytes.writeDoubleLE(c.sqlite3_value_double(value), this.#out);
    return this.#mixBytes(hash, this.#out, 8);
  }

  #mixBytes(before: number, from: number, length: number): number {
    const { bytes } = this.#box;
    let hash = before;
    this.rowBytes += length;
    // The address is 0 if the statement has used up its memory.
    for (let at = from; from !== 0 && at < from + length; at++)
      hash = Math.imul(hash ^ (bytes[at] as number), FNV_PRIME);
    return mix(hash, length);
  }
}
