/** A connection to experiment on, and the search for the one value that satisfies an experiment. */
import { MemoryFiles } from "../../src/sqlite/file/memory-files.ts";
import { type Native, Sandbox } from "../../src/sqlite/sql/sandbox.ts";

/** Values by their names in internals.ts, such as `PAGER.pages`. */
export type Layout = ReadonlyMap<string, number>;
/** Drops the candidates that do not satisfy the condition in SQLite's current state. */
export type Keep = (condition: (candidate: number) => boolean) => void;

/** Small pages keep a database with thousands of them cheap. */
export const PAGE_BYTES = 512;
const CODES = { ok: 0, row: 100, done: 101 };
const READ_WRITE_CREATE = 0x6;

/** The offsets of the words in this many bytes. */
export const offsetsIn = (bytes: number): number[] => Array.from({ length: bytes / 4 }, (_, i) => 4 * i);

/** Its message names the value that was not found. */
export class FailedSearch extends Error {}

export class Search {
  readonly layout = new Map<string, number>();
  readonly #claims: Layout;

  /** @param claims - values to verify instead of searching for them */
  constructor(claims: Layout) {
    this.#claims = claims;
  }

  /** @throws unless exactly one candidate is left after the experiment */
  find(name: string, candidates: readonly number[], experiment: (keep: Keep) => void): number {
    const claim = this.#claims.get(name);
    let left = claim === undefined ? candidates : [claim];
    try {
      experiment((condition) => {
        left = left.filter((candidate) => condition(candidate));
      });
      if (left.length === 0) throw new Error("no value satisfies its experiment");
      if (left.length > 1) throw new Error(`several values satisfy its experiment: ${left.slice(0, 8).join(", ")}`);
    } catch (cause) {
      const subject = claim === undefined ? `derive ${name}` : `verify that ${name} is ${claim}`;
      throw new FailedSearch(`cannot ${subject}: ${(cause as Error).message}`, { cause });
    }
    this.layout.set(name, left[0]!);
    return left[0]!;
  }

  /** A value that an earlier experiment has found. */
  get(name: string): number {
    const value = this.layout.get(name);
    if (value === undefined) throw new Error(`${name} has not been derived yet`);
    return value;
  }
}

/** An empty database in a new sandbox, with the same kind of journal and locking as a member's. */
export class Probe {
  readonly module: object;
  readonly box: Sandbox;
  readonly db: number;
  /** For the result of a C function. */
  readonly out: number;

  constructor(module: object) {
    this.module = module;
    this.box = new Sandbox(module, new MemoryFiles());
    this.out = this.box.c.malloc(4);
    const code = this.box.c.sqlite3_open_v2(this.box.put("probe"), this.out, READ_WRITE_CREATE, 0);
    this.db = this.word(this.out);
    this.#check(code);
    this.run(`PRAGMA locking_mode=EXCLUSIVE; PRAGMA page_size=${PAGE_BYTES}; PRAGMA journal_mode=WAL`);
  }

  /** Returns `NaN` outside the memory, because a wrong candidate can lead anywhere. */
  word(at: number): number {
    return at >= 0 && at + 4 <= this.box.bytes.length ? this.box.word(at) : Number.NaN;
  }

  int64(at: number): number {
    return Number(this.box.bytes.readBigInt64LE(at));
  }

  /** The text that the word at this address points to. */
  textAt(at: number): string {
    const start = this.word(at);
    return start < this.box.bytes.length ? this.box.text(start) : "";
  }

  /** Whether this value is one of the words at the start of a struct. */
  holds(struct: number, bytes: number, value: number): boolean {
    return offsetsIn(bytes).some((offset) => this.word(struct + offset) === value);
  }

  /** The addresses of all words other than 0 below the sandbox's stack pointer, which includes the static data. */
  staticAddresses(): number[] {
    const words = new Uint32Array(this.box.bytes.buffer, 0, this.box.c.emscripten_stack_get_current() / 4);
    const addresses: number[] = [];
    for (let i = 0; i < words.length; i++) if (words[i] !== 0) addresses.push(4 * i);
    return addresses;
  }

  run(sql: string): void {
    this.#check(this.box.c.sqlite3_exec(this.db, this.box.put(sql), 0, 0, 0));
  }

  prepare(sql: string): number {
    this.#check(this.box.c.sqlite3_prepare_v3(this.db, this.box.put(sql), -1, 0, this.out, 0));
    return this.word(this.out);
  }

  /** Runs a statement, and returns one column of its rows. */
  column(sql: string, column = 0): string[] {
    const { c } = this.box;
    const statement = this.prepare(sql);
    const values: string[] = [];
    while (this.#check(c.sqlite3_step(statement)) === CODES.row)
      values.push(this.box.text(c.sqlite3_column_text(statement, column)));
    c.sqlite3_finalize(statement);
    return values;
  }

  number(sql: string): number {
    return Number(this.column(sql)[0]);
  }

  /** Whether SQLite calls through the function pointer at this address while it runs `sql`, with arguments that `accepts` takes. */
  callsThrough(at: number, signature: string, sql: string, accepts: (...args: number[]) => boolean): boolean {
    const { box } = this;
    const pointer = box.word(at);
    const original: Native = box.c.__indirect_function_table.get(pointer);
    let isCalled = false;
    const spy = (...args: number[]): unknown => {
      if (accepts(...args)) isCalled = true;
      return original(...args);
    };
    box.setWord(at, box.pointerTo(signature, spy));
    this.run(sql);
    box.setWord(at, pointer);
    return isCalled;
  }

  #check(code: number): number {
    if (Object.values(CODES).includes(code)) return code;
    throw new Error(`SQLite failed with "${this.box.text(this.box.c.sqlite3_errmsg(this.db))}"`);
  }
}
