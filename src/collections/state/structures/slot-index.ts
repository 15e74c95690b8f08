import type { Key } from "../../keys.ts";
import type { ItemPages } from "./item-pages.ts";

/** The highest bits of a hash select the table. */
const TABLE_SHIFT = 26;
const TABLES = 1 << (32 - TABLE_SHIFT);
const CELLS_MIN = 8;
/** An empty cell, or a key that was not found. */
export const NO_SLOT = -1;

/**
 * Finds an item's slot by the hash of its key. It is split into many hash tables that grow and shrink separately, so no
 * change rehashes more than a small part of the keys. A table uses linear probing, and each of its cells is two
 * integers: a hash and a slot.
 */
export class SlotIndex {
  readonly #tables: Int32Array[] = Array.from({ length: TABLES }, () => emptyTable(CELLS_MIN));
  readonly #sizes = new Int32Array(TABLES);

  /** The most keys that one change can rehash. */
  get tableSizeMax(): number {
    return Math.max(...this.#sizes);
  }

  find(hash: number, key: Key, pages: Pick<ItemPages<{ readonly key: Key }>, "at">): number {
    const table = this.#tables[hash >>> TABLE_SHIFT] as Int32Array;
    const mask = table.length - 1;
    for (let at = (hash << 1) & mask; ; at = (at + 2) & mask) {
      const slot = table[at + 1] as number;
      if (slot === NO_SLOT || (table[at] === hash && pages.at(slot).key === key)) return slot;
    }
  }

  add(hash: number, slot: number): void {
    const number = hash >>> TABLE_SHIFT;
    const cells = (this.#tables[number] as Int32Array).length >> 1;
    if (++(this.#sizes[number] as number) > 0.75 * cells) this.#resizeTable(number, 2 * cells);
    insert(this.#tables[number] as Int32Array, hash, slot);
  }

  move(hash: number, from: number, to: number): void {
    const table = this.#tables[hash >>> TABLE_SHIFT] as Int32Array;
    table[cellOf(table, hash, from) + 1] = to;
  }

  remove(hash: number, slot: number): void {
    const number = hash >>> TABLE_SHIFT;
    const table = this.#tables[number] as Int32Array;
    const mask = table.length - 1;
    let gap = cellOf(table, hash, slot);
    // A search stops at an empty cell, so each later cell whose search passes the gap moves into it.
    for (let at = (gap + 2) & mask; table[at + 1] !== NO_SLOT; at = (at + 2) & mask) {
      const home = (table[at] as number) << 1;
      if (((at - home) & mask) < ((at - gap) & mask)) continue;
      table[gap] = table[at] as number;
      table[gap + 1] = table[at + 1] as number;
      gap = at;
    }
    table[gap + 1] = NO_SLOT;
    const cells = table.length >> 1;
    if (--(this.#sizes[number] as number) < cells / 8 && cells > CELLS_MIN) this.#resizeTable(number, cells / 2);
  }

  #resizeTable(number: number, cells: number): void {
    const old = this.#tables[number] as Int32Array;
    const table = emptyTable(cells);
    for (let at = 0; at < old.length; at += 2) {
      if (old[at + 1] !== NO_SLOT) insert(table, old[at] as number, old[at + 1] as number);
    }
    this.#tables[number] = table;
  }
}

function emptyTable(cells: number): Int32Array {
  return new Int32Array(2 * cells).fill(NO_SLOT);
}

function insert(table: Int32Array, hash: number, slot: number): void {
  const at = cellOf(table, hash, NO_SLOT);
  table[at] = hash;
  table[at + 1] = slot;
}

/** The first cell with this slot on the search path of the hash. There must be one. */
function cellOf(table: Int32Array, hash: number, slot: number): number {
  const mask = table.length - 1;
  let at = (hash << 1) & mask;
  while (table[at + 1] !== slot) at = (at + 2) & mask;
  return at;
}
