/**
 * What SQLite has no public function for. The addresses and offsets are those of the pinned build, and
 * scripts/sqlite-layout/main.ts derives them from a build. A new constant needs an experiment there.
 */
import type { Native, Sandbox } from "./sandbox.ts";

/** `struct sqlite3`: `aDb`, `isInterrupted`, `nVTrans` and `nDeferredCons`. */
const CONNECTION = { databases: 16, isInterrupted: 320, virtualTablesInUse: 408, deferredViolations: 536 };
/** From `Db` through `Btree` to `BtShared`. */
const PATH_TO_TREE = [4, 4];
/** `BtShared`: `pPager` and `pHasContent`. */
const TREE = { pager: 0, freedPages: 64 };
/** `dbSize`, `aSavepoint`, `nSavepoint` and `pPCache`. */
const PAGER = { pages: 28, savepoints: 100, savepointCount: 104, cache: 228 };
/** `PCache`: `nRefSum` and `pCache`. */
const CACHE = { references: 16, pages: 52 };
/** `defaultMethods` of the page cache: `xFetch` and `xUnpin`. */
const CACHE_METHODS = { fetchAt: 104_472, unpinAt: 104_476 };
/** `PagerSavepoint.pInSavepoint`. */
const SAVEPOINT_PAGES = 16;
/** A set of page numbers: a bitmap if it is small, or else a hash table or a tree of smaller sets. */
const BITVEC = { size: 0, count: 4, divisor: 8, words: 12, end: 512, bitmapSizeMax: 4_000 };
/** `Fts5Global.iNextId`. */
const FTS5_CURSORS = 32;
/** The hash table `sqlite3BuiltinFunctions`. */
const FUNCTIONS = { at: 264_192, buckets: 23 };
/** `FuncDef`: `pNext`, `xSFunc`, `zName` and `u.pHash`. */
const FUNCTION = { overload: 12, run: 16, name: 32, next: 36 };
/** `sqlite3_context`: `pOut` and `pFunc`. */
const CALL = { result: 0, function: 4 };
/** `jsonEachModule.xFilter`. */
const JSON_EACH_FILTER_AT = 96_240;
/** `Mem`: `z`, `n` and `flags`. */
const VALUE = { data: 8, length: 12, flags: 16, isText: 0x2, isBlob: 0x10 };

export class Internals {
  readonly #box: Sandbox;
  readonly #db: number;

  constructor(box: Sandbox, db: number) {
    this.#box = box;
    this.#db = db;
  }

  /** `sqlite3_db_status` misses a negative count, which also fails `COMMIT`. */
  get hasDeferredViolations(): boolean {
    return this.#box.bytes.readBigInt64LE(this.#db + CONNECTION.deferredViolations) !== 0n;
  }

  /** The number of virtual tables that the open transaction has written to. */
  get virtualTablesInUse(): number {
    return this.#box.word(this.#db + CONNECTION.virtualTablesInUse);
  }

  /** Whether the open transaction has put a page on the free list. */
  get hasFreedPages(): boolean {
    return this.#box.word(this.#tree + TREE.freedPages) !== 0;
  }

  /** The size of the database, including what the open transaction has added. */
  get pages(): number {
    return this.#box.word(this.#pager + PAGER.pages);
  }

  /**
   * The pages that existed at the outermost savepoint, and were changed or reused since. No cache and no earlier write
   * affects this.
   */
  get rewrittenPages(): number {
    const box = this.#box;
    const pager = this.#pager;
    if (box.word(pager + PAGER.savepointCount) === 0) return 0;
    return this.#sizeOf(box.word(box.word(pager + PAGER.savepoints) + SAVEPOINT_PAGES));
  }

  /**
   * Unlike `sqlite3_interrupt`, it can be undone. SQLite would keep the flag for as long as an R-tree has a row open,
   * and could not roll back.
   */
  setInterrupted(isInterrupted: boolean): void {
    this.#box.setWord(this.#db + CONNECTION.isInterrupted, Number(isInterrupted));
  }

  /**
   * `SELECT words FROM words` returns the number of cursors so far.
   *
   * @param fts5 - the address of its state
   */
  resetFts5Cursors(fts5: number): void {
    this.#box.bytes.writeBigInt64LE(0n, fts5 + FTS5_CURSORS);
  }

  /**
   * Removes these pages from the cache, so that SQLite reads them again.
   *
   * @throws if any page is in use
   */
  evictPages(numbers: Iterable<number>): void {
    const box = this.#box;
    const cache = box.word(this.#pager + PAGER.cache);
    if (box.word(cache + CACHE.references) !== 0) throw new Error("cannot evict pages while SQLite uses some");
    const pages = box.word(cache + CACHE.pages);
    const lookUp: Native = box.c.__indirect_function_table.get(box.word(CACHE_METHODS.fetchAt));
    const unpin: Native = box.c.__indirect_function_table.get(box.word(CACHE_METHODS.unpinAt));
    const [doNotCreate, discard] = [0, 1];
    for (const number of numbers) {
      const page = lookUp(pages, number, doNotCreate);
      if (page !== 0) unpin(pages, page, discard);
    }
  }

  get #pager(): number {
    return this.#box.word(this.#tree + TREE.pager);
  }

  get #tree(): number {
    const box = this.#box;
    return PATH_TO_TREE.reduce((at, offset) => box.word(at + offset), box.word(this.#db + CONNECTION.databases));
  }

  #sizeOf(set: number): number {
    const box = this.#box;
    const isBitmap = box.word(set + BITVEC.size) <= BITVEC.bitmapSizeMax;
    if (!isBitmap && box.word(set + BITVEC.divisor) === 0) return box.word(set + BITVEC.count);
    let size = 0;
    const words = new Uint32Array(box.bytes.buffer, set + BITVEC.words, (BITVEC.end - BITVEC.words) / 4);
    for (let at = 0; at < words.length; at++) {
      let word = words[at] as number;
      if (isBitmap) for (; word !== 0; word &= word - 1) size++;
      else if (word !== 0) size += this.#sizeOf(word);
    }
    return size;
  }
}

/** Called after a function has run. `args` is the address of a list of values, and `result` that of a value. */
export type CallObserver = (args: number, count: number, result: number) => void;

/**
 * Lets an observer see the calls of SQLite's built-in functions. `json_each` stands for all table-valued functions, and
 * has no result.
 */
export function observeFunctions(box: Sandbox, observerOf: (name: string) => CallObserver | undefined): void {
  const table = box.c.__indirect_function_table;
  const observed = new Map<number, { readonly run: Native; readonly observe: CallObserver }>();
  const wrapper = box.pointerTo("viii", (call, count, args) => {
    const known = observed.get(box.word(call + CALL.function));
    known?.run(call, count, args);
    known?.observe(args, count, box.word(call + CALL.result));
  });
  for (let bucket = 0; bucket < FUNCTIONS.buckets; bucket++)
    for (let first = box.word(FUNCTIONS.at + 4 * bucket); first !== 0; first = box.word(first + FUNCTION.next)) {
      const observe = observerOf(box.text(box.word(first + FUNCTION.name)));
      for (let at = first; observe !== undefined && at !== 0; at = box.word(at + FUNCTION.overload)) {
        observed.set(at, { run: table.get(box.word(at + FUNCTION.run)), observe });
        box.setWord(at + FUNCTION.run, wrapper);
      }
    }
  const filter: Native = table.get(box.word(JSON_EACH_FILTER_AT));
  const observe = observerOf("json_each");
  const observedFilter = box.pointerTo("iiiiii", (cursor, plan, planText, count, args) => {
    const code = filter(cursor, plan, planText, count, args);
    if (count > 0) observe?.(args, count, 0);
    return code;
  });
  box.setWord(JSON_EACH_FILTER_AT, observedFilter);
}

/**
 * The length of a text, or with `orBlob` also of a blob, or else 0. Unlike `sqlite3_value_bytes`, it converts nothing.
 */
export function lengthOf(box: Sandbox, value: number, orBlob = true): number {
  const wanted = orBlob ? VALUE.isText | VALUE.isBlob : VALUE.isText;
  return (box.word(value + VALUE.flags) & wanted) === 0 ? 0 : box.word(value + VALUE.length);
}

/** The address of the bytes of a text or blob. */
export const dataOf = (box: Sandbox, value: number): number => box.word(value + VALUE.data);
