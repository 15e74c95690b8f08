/**
 * Stops a statement that takes too many steps, or too much memory, stack or disk. All members must stop the same
 * statements, so only what a statement asks for counts, and never what the host has left or what the connection has
 * cached.
 */
import type { Internals } from "./internals.ts";
import { SqlRefusal } from "./outcome.ts";
import type { Native, Sandbox } from "./sandbox.ts";
import { NO_SPACE, type SpaceLimit } from "./space-limit.ts";
import { NS_PER_BYTE } from "./value-costs.ts";

const MIB = 1_024 * 1_024;
export const STEPS_PER_TICK = 1_000;
export const TEMPORARY_BYTES_MAX = 1_024 * MIB;
const MEMORY_BYTES_MAX = 256 * MIB;
/** Smaller blocks may belong to a cache. The limit on steps bounds their number. */
const LARGE_BLOCK_BYTES = 256 * 1_024;
/**
 * A step that copies a large value takes as long as many others, so the block that it allocates counts as steps. Only
 * values may count, never what the connection keeps: its blocks of pages and journal buffers are smaller than this, and
 * the size of its hash tables is a power of two.
 */
const CHARGED = { bytesMin: 168 * 1_024, bytesPerStep: 128 };
/** All that compiling a statement allocates. Subqueries that use a column twice can double it at each level. */
const COMPILE_BYTES_MAX = 64 * MIB;
/**
 * SQLite has no limit for some chains of subqueries, or for the expressions that merging them builds. Those that fit in
 * this much of its stack take about half of the stack of Node's main thread.
 */
const COMPILE_STACK_BYTES_MAX = 64 * 1_024;
/**
 * FTS5 and R-tree run inner statements, whose number depends on what they have cached. So those have a separate limit,
 * which is so high that it stops only an endless one, such as indexing an endless view.
 */
const INNER_STEPS = { min: 100_000_000, perStep: 4 };
/**
 * The limit for the work on large values, as `ValueCosts` estimates it. It is separate from the steps, and a lower
 * `maxSteps` does not lower it, so that the steps of a statement are the same in all versions.
 */
const VALUE_NS = { min: 2_500_000_000, perStep: 50 };
/** Smaller blocks may be pages, or the scratch space that a connection allocates once. */
const LOADED_BYTES_MIN = 4_400;
const [CONFIG_MALLOC, CONFIG_GETMALLOC] = [4, 5];
/** The fields of `sqlite3_mem_methods`. */
const ALLOCATOR = { malloc: 0, free: 4, realloc: 8, bytes: 32 };

/** The outcome of a read that `shouldStop` has ended. It never reaches the application. */
export const STOPPED = new SqlRefusal("stopped", "the read was stopped");

const isPowerOfTwo = (count: number): boolean => (count & (count - 1)) === 0;

type Phase = "idle" | "compiling" | "running";

export interface Limits {
  readonly maxSteps: number;
  readonly temporaryBytesMax: number;
  readonly limitsValues: boolean;
}

export class Budget {
  /** Why the statement was stopped. */
  refusal: SqlRefusal | undefined;
  /** Set only during a read, whose outcome no other member shares. */
  shouldStop: (() => boolean) | undefined;
  readonly #box: Sandbox;
  #connection: { readonly internals: Internals; readonly space: SpaceLimit } | undefined;
  #phase: Phase = "idle";
  #statement = 0;
  #maxSteps = 0;
  #steps = 0;
  #innerSteps = 0;
  #limitsValues = false;
  #valueNs = 0;
  #temporaryBytesMax = 0;
  #temporaryBytes = 0;
  #memoryBytes = 0;
  /** The sizes of the large blocks that the running statement holds, by address. */
  readonly #blocks = new Map<number, number>();
  /** The depth of the stack while the outermost statement runs, which is how a tick is known to be from that one. */
  #outerStackBytes: number | undefined;

  /** SQLite must not be initialized yet. */
  constructor(box: Sandbox) {
    this.#box = box;
    this.#wrapAllocator();
  }

  /** Includes the start of a run, where SQLite compiles a cached statement again if it has expired. */
  get isCompiling(): boolean {
    return this.#phase === "running"
      ? this.#box.c.sqlite3_stmt_busy(this.#statement) === 0
      : this.#phase === "compiling";
  }

  /** True while the outermost statement itself handles a value, and not the page cache or a virtual table. */
  get chargesValues(): boolean {
    return this.#limitsValues && this.#phase === "running" && this.#box.stackBytes === this.#outerStackBytes;
  }

  /** The estimated time that the command or read has spent on large values. */
  get valueNs(): number {
    return this.#valueNs;
  }

  watch(internals: Internals, space: SpaceLimit): void {
    this.#connection = { internals, space };
  }

  /** Starts a command or a read. */
  reset(limits: Limits): void {
    this.setLimits(limits);
    this.#valueNs = 0;
    this.#steps = 0;
    this.#innerSteps = 0;
  }

  /** Changes the limits. The work so far still counts. */
  setLimits({ maxSteps, temporaryBytesMax, limitsValues }: Limits): void {
    this.#limitsValues = limitsValues;
    this.#maxSteps = maxSteps;
    this.#temporaryBytesMax = temporaryBytesMax;
  }

  /**
   * Charges what SQLite does from now on to a new statement, or to none.
   *
   * @param statement - the one that runs
   */
  enter(phase: Phase, statement: number): void {
    this.#statement = statement;
    this.#phase = phase;
    if (this.refusal !== undefined) this.#connection?.internals.setInterrupted(false);
    this.refusal = undefined;
    this.#memoryBytes = 0;
    this.#temporaryBytes = 0;
    if (this.#blocks.size > 0) this.#blocks.clear();
  }

  /**
   * Call it every `STEPS_PER_TICK` steps. The first call must come from an outermost statement.
   *
   * @returns whether to continue
   */
  tick(): boolean {
    const { stackBytes } = this.#box;
    this.#outerStackBytes ??= stackBytes;
    if (this.#phase !== "running") return true;
    if (stackBytes !== this.#outerStackBytes) this.#innerSteps += STEPS_PER_TICK;
    else {
      this.#steps += STEPS_PER_TICK;
      if (this.#connection?.space.onTick() === false) this.#interrupt(NO_SPACE);
    }
    this.checkStop();
    return this.#hasStepsLeft();
  }

  /**
   * Stops a read if `shouldStop` asks for it. Call it for each page too, because `count(*)` scans a table in one step.
   */
  checkStop(): void {
    if (this.#phase === "running" && this.shouldStop?.() === true) this.#interrupt(STOPPED);
  }

  /** Call it before SQLite writes a row. */
  onRow(bytes: number): void {
    if (this.#phase === "running" && this.#connection?.space.onRow(bytes) === false) this.#interrupt(NO_SPACE);
  }

  /** Call it only while `chargesValues` is true. */
  chargeValues(ns: number): void {
    this.#valueNs += ns;
    this.checkStop();
    if (this.#valueNs <= VALUE_NS.min || this.#valueNs <= VALUE_NS.perStep * this.#maxSteps) return;
    const message = "interrupted, because it reads large values too often: add an index, or raise `maxSteps`";
    this.#interrupt(new SqlRefusal("too-many-steps", message));
  }

  /** Stops the statement before its next row, because the steps until the next tick could take long. */
  #interrupt(refusal: SqlRefusal): void {
    this.refusal ??= refusal;
    this.#connection?.internals.setInterrupted(true);
  }

  #hasStepsLeft(): boolean {
    const innerMax = Math.max(INNER_STEPS.min, INNER_STEPS.perStep * this.#maxSteps);
    if (this.#steps <= this.#maxSteps && this.#innerSteps <= innerMax) return true;
    return this.#stop(
      "too-many-steps",
      `interrupted after ${this.#maxSteps} steps: add an index, or raise \`maxSteps\``,
    );
  }

  /** For the files of sorts and intermediate results. */
  mayGrowTemporary(bytes: number): boolean {
    this.#temporaryBytes += bytes;
    if (this.#phase !== "running") return true;
    if (this.#connection?.space.allowsTemporary(bytes) === false) return this.#stop(NO_SPACE.reason, NO_SPACE.message);
    if (this.#temporaryBytes <= this.#temporaryBytesMax) return true;
    const mebibytes = Math.floor(this.#temporaryBytesMax / MIB);
    return this.#stop("too-large", `the statement needs over ${mebibytes} MiB of temporary files: sort fewer rows`);
  }

  #mayAllocate(bytes: number): boolean {
    if (this.#phase === "compiling") {
      this.#memoryBytes += bytes;
      const fits = this.#memoryBytes <= COMPILE_BYTES_MAX && this.#box.stackBytes <= COMPILE_STACK_BYTES_MAX;
      return fits || this.#stop("too-large", "the statement is too complex: nest fewer subqueries, views or triggers");
    }
    if (bytes >= LOADED_BYTES_MIN && !isPowerOfTwo(bytes) && this.chargesValues)
      this.chargeValues(NS_PER_BYTE.load * bytes);
    if (this.#phase === "idle" || bytes < CHARGED.bytesMin) return true;
    if (!isPowerOfTwo(bytes) && !this.isCompiling) this.#steps += Math.floor(bytes / CHARGED.bytesPerStep);
    if (!this.#hasStepsLeft()) return false;
    if (bytes < LARGE_BLOCK_BYTES || this.#memoryBytes + bytes <= MEMORY_BYTES_MAX) return true;
    return this.#stop("too-large", `the statement needs over ${MEMORY_BYTES_MAX / MIB} MiB of memory: work in pages`);
  }

  #onAllocated(at: number, bytes: number): number {
    if (bytes < LARGE_BLOCK_BYTES || this.#phase !== "running") return at;
    this.#blocks.set(at, bytes);
    this.#memoryBytes += bytes;
    return at;
  }

  #onFreed(at: number): void {
    if (this.#blocks.size === 0) return;
    this.#memoryBytes -= this.#blocks.get(at) ?? 0;
    this.#blocks.delete(at);
  }

  #stop(reason: string, message: string): false {
    this.refusal ??= new SqlRefusal(reason, message);
    return false;
  }

  #wrapAllocator(): void {
    const box = this.#box;
    const methods = box.c.malloc(ALLOCATOR.bytes);
    const wrap = (field: number, signature: string, wrapper: (original: Native) => Native): void => {
      const original = box.c.__indirect_function_table.get(box.word(methods + field));
      box.setWord(methods + field, box.pointerTo(signature, wrapper(original)));
    };
    box.c.sqlite3__wasm_config_i(CONFIG_GETMALLOC, methods);
    wrap(ALLOCATOR.malloc, "ii", (malloc) => (bytes) => {
      return this.#mayAllocate(bytes) ? this.#onAllocated(malloc(bytes), bytes) : 0;
    });
    wrap(ALLOCATOR.realloc, "iii", (realloc) => (at, bytes) => {
      this.#onFreed(at);
      return this.#mayAllocate(bytes) ? this.#onAllocated(realloc(at, bytes), bytes) : 0;
    });
    wrap(ALLOCATOR.free, "vi", (free) => (at) => {
      this.#onFreed(at);
      free(at);
    });
    if (box.c.sqlite3__wasm_config_i(CONFIG_MALLOC, methods) !== 0) throw new Error("cannot limit SQLite's memory");
  }
}
