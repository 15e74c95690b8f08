/**
 * One instance of SQLite's WebAssembly build. It can call only the functions here, so it cannot see the host's clock,
 * time zone or randomness.
 */

import type { SyncFiles } from "../../storage/index.ts";
import { Budget } from "./budget.ts";
import { SqliteFileSystem } from "./file-system.ts";

// biome-ignore lint/suspicious/noExplicitAny: the C interface
export type Native = (...args: any[]) => any;
export type RandomBytes = (length: number) => Uint8Array;
// biome-ignore lint/suspicious/noExplicitAny: the project's types have no WebAssembly
const Wasm = (globalThis as any).WebAssembly;
export const compile = (bytes: Uint8Array): object => new Wasm.Module(bytes);

const WASM_PAGE_BYTES = 65_536;
/** From 16 MiB to 2 GiB, in steps of at least 4 MiB. The `Budget` keeps statements far below the maximum. */
const PAGES = { initial: 256, maximum: 32_768, spare: 64 };
/**
 * The build's own stack has 512 KiB, and overflows silently into its data. This one costs memory only as far as it is
 * used.
 */
const STACK_BYTES = 4 * 1_024 * 1_024;
const CANARY = Buffer.alloc(2_048, "canary");

export class Sandbox {
  // biome-ignore lint/suspicious/noExplicitAny: the C interface
  readonly c: any;
  /** What SQL sees as the time. */
  timeMs = 0;
  /** Seeds SQLite's own generator. */
  random: RandomBytes = (length) => new Uint8Array(length);
  /** The first error of the disk or the memory. After one, no result of SQLite is a fact about the data. */
  failure: unknown;
  readonly budget: Budget;
  readonly fileSystem: SqliteFileSystem;
  readonly #memory = new Wasm.Memory({ initial: PAGES.initial, maximum: PAGES.maximum });
  readonly #stackEnd: number;
  #bytes: Buffer = Buffer.alloc(0);

  constructor(module: object, files: SyncFiles) {
    const known: Record<string, unknown> = {
      memory: this.#memory,
      emscripten_get_heap_max: () => PAGES.maximum * WASM_PAGE_BYTES,
      emscripten_resize_heap: (bytes: number) => this.#grow(bytes >>> 0),
      environ_sizes_get: (count: number, size: number) => this.setWord(count, 0) || this.setWord(size, 0),
      environ_get: () => 0,
      _localtime_js: (seconds: bigint, at: number) => this.#writeUtc(new Date(Number(seconds) * 1_000), at),
    };
    const imports: Record<string, Record<string, unknown>> = {};
    for (const { module: from, name } of Wasm.Module.imports(module)) {
      imports[from] ??= {};
      imports[from][name] = known[name] ?? (() => -1);
    }
    this.c = new Wasm.Instance(module, imports).exports;
    this.c.__wasm_call_ctors();
    this.#stackEnd = this.c.emscripten_builtin_memalign(16, STACK_BYTES);
    this.bytes.set(CANARY, this.#stackEnd);
    this.c._emscripten_stack_restore(this.#stackEnd + STACK_BYTES);
    this.budget = new Budget(this);
    this.fileSystem = new SqliteFileSystem(this, files);
  }

  get bytes(): Buffer {
    // Growing the memory empties all views of it.
    if (this.#bytes.length === 0) this.#bytes = Buffer.from(this.#memory.buffer);
    return this.#bytes;
  }

  get stackBytes(): number {
    return this.#stackEnd + STACK_BYTES - this.c.emscripten_stack_get_current();
  }

  /** Sets `failure` if the stack has ever overflowed. */
  checkStack(): void {
    if (CANARY.compare(this.bytes, this.#stackEnd, this.#stackEnd + CANARY.length) !== 0)
      this.failure ??= new RangeError("SQLite ran out of stack");
  }

  word(at: number): number {
    return this.bytes.readUInt32LE(at);
  }

  setWord(at: number, value: number): 0 {
    this.bytes.writeUInt32LE(value, at);
    return 0;
  }

  text(at: number): string {
    return at === 0 ? "" : this.bytes.toString("utf8", at, this.bytes.indexOf(0, at));
  }

  /** Copies a value into the instance, with a zero after it. The caller frees it with `sqlite3_free`. */
  put(value: string | Uint8Array, length = Buffer.byteLength(value)): number {
    const at = this.c.sqlite3_malloc(length + 1);
    if (at === 0) throw new RangeError("SQLite ran out of memory");
    if (typeof value === "string") this.bytes.write(value, at, length);
    else this.bytes.set(value, at);
    this.bytes[at + length] = 0;
    return at;
  }

  /**
   * Makes a function callable from C.
   *
   * @param signature - the result (`i`, or `v` for none), then the parameters (`i`, or `j` for 64 bits)
   */
  pointerTo(signature: string, run: Native): number {
    const table = this.c.__indirect_function_table;
    const at = table.grow(1);
    table.set(at, new Wasm.Instance(adapterFor(signature), { e: { f: run } }).exports.f);
    return at;
  }

  /** Ends the instance as a crash would. That is the only way to close, so recovery is the usual path. */
  drop(): void {
    this.fileSystem.closeAll();
  }

  #grow(bytes: number): number {
    try {
      this.#memory.grow(Math.ceil((bytes - this.#memory.buffer.byteLength) / WASM_PAGE_BYTES) + PAGES.spare);
      return 1;
    } catch (cause) {
      this.failure ??= new RangeError("SQLite ran out of memory", { cause });
      return 0;
    }
  }

  /** Fills a `struct tm`. */
  #writeUtc(date: Date, at: number): void {
    const time = [date.getUTCSeconds(), date.getUTCMinutes(), date.getUTCHours()];
    const day = [date.getUTCDate(), date.getUTCMonth(), date.getUTCFullYear() - 1900, date.getUTCDay(), 0, 0, 0];
    for (const [i, value] of [...time, ...day].entries()) this.setWord(at + 4 * i, value >>> 0);
  }
}

const ADAPTERS = new Map<string, object>();

/** A table holds only functions of WebAssembly, so this module imports the function `e.f` and exports it as `f`. */
function adapterFor(signature: string): object {
  const known = ADAPTERS.get(signature);
  if (known !== undefined) return known;
  const [i32, i64, functionType] = [0x7f, 0x7e, 0x60];
  const list = (items: readonly number[]): number[] => [items.length, ...items];
  const name = (text: string): number[] => list([...Buffer.from(text)]);
  const params = [...signature.slice(1)].map((letter) => (letter === "j" ? i64 : i32));
  const types = [1, ...list([1, functionType, ...list(params), ...list(signature[0] === "v" ? [] : [i32])])];
  const imports = [2, ...list([1, ...name("e"), ...name("f"), 0, 0])];
  const exports = [7, ...list([1, ...name("f"), 0, 0])];
  const adapter = compile(Uint8Array.from([...Buffer.from("\0asm\x01\0\0\0"), ...types, ...imports, ...exports]));
  ADAPTERS.set(signature, adapter);
  return adapter;
}
