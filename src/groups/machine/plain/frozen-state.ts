import { types } from "node:util";
import { LIMITS } from "../../../env/index.ts";
import { isBare } from "./bare-records.ts";
import { MapGuards } from "./map-guards.ts";
import { copyOf } from "./plain-copy.ts";
import { kindOf, type PlainKind } from "./plain-kinds.ts";

type AnyMap = Map<unknown, unknown>;

/** A `Map` up to this size is copied like any other object, because guarding it would cost more. */
const COPIED_MAP_SIZE_MAX = 128;
/**
 * The most that is copied in one step: at the start, for one command, or for one entry of a large `Map`. It takes some
 * tens of milliseconds.
 */
const BUDGET = { values: 500_000, perObject: 16, perEntry: 4, bytesPerValue: 64 } as const;

/** Freezes one state machine's state. A snapshot and a digest may each have it frozen at a different position. */
export class StateFreezer {
  readonly #frozen = new Set<FrozenState>();
  readonly #guards = new MapGuards((value) => {
    // Queries and trial runs change nothing.
    if (this.#isCommandRunning && isObject(value)) for (const frozen of this.#frozen) frozen.save(value);
    return value;
  });
  #isCommandRunning = false;

  get isActive(): boolean {
    return this.#frozen.size > 0;
  }

  /**
   * The result is already aborted if this state cannot be frozen.
   *
   * @param isStrict - guard small `Map`s too
   */
  freeze(state: object, isStrict = false): FrozenState {
    const frozen: FrozenState = new FrozenState(this.#guards, isStrict, () => {
      this.#frozen.delete(frozen);
      if (!this.isActive) this.#guards.clear();
    });
    this.#frozen.add(frozen);
    frozen.root = frozen.save(state) as object;
    return frozen;
  }

  /** Every command must run here while the freezer is active. */
  runCommand<T>(command: () => T): T {
    for (const frozen of this.#frozen) frozen.renewBudget();
    this.#isCommandRunning = true;
    try {
      return command();
    } finally {
      this.#isCommandRunning = false;
    }
  }
}

/**
 * A plain state as it was at one moment, while commands keep changing it.
 *
 * Everything outside of large `Map`s is copied at the start. Of a large `Map`, only the references to its keys and
 * values are. A command can change such a value only after it has got it from the `Map`, whose guard saves the value's
 * old form first.
 *
 * For example, a command gets user 7 and changes her balance. The snapshot reaches user 7 later, and finds the saved
 * copy. For user 8, it finds none, so the live object is still as it was.
 */
export class FrozenState {
  /**
   * Reads like the state. Its large `Map`s are stand-ins that can only be iterated, and throw once this is released.
   */
  root!: object;
  /** Why the state could not be kept frozen. */
  abortReason: string | undefined;
  readonly #guards: MapGuards;
  readonly #isStrict: boolean;
  readonly #onReleased: () => void;
  /**
   * The old form of each object that a command may have changed. It is by identity, because an object may be in several
   * places.
   */
  readonly #saved = new Map<object, object>();
  /** The same for bytes, which several views may share. */
  readonly #savedBuffers = new Map<ArrayBufferLike, ArrayBufferLike>();
  #left: number = BUDGET.values;
  #isReleased = false;

  constructor(guards: MapGuards, isStrict: boolean, onReleased: () => void) {
    this.#guards = guards;
    this.#isStrict = isStrict;
    this.#onReleased = onReleased;
  }

  renewBudget(): void {
    this.#left = BUDGET.values;
  }

  /**
   * Keeps the old form of a value that a command is about to get. Never throws, because the command must behave as on
   * every other member.
   */
  save(value: object): unknown {
    try {
      return this.#copy(value, true, 0);
    } catch (cause) {
      return this.#abort(cause);
    }
  }

  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#saved.clear();
    this.#savedBuffers.clear();
    this.#onReleased();
  }

  #abort(cause: unknown): undefined {
    this.abortReason = cause instanceof Error ? cause.message : "a getter threw";
    this.release();
  }

  /**
   * @param isKept - a command may change the value, so its copy is kept. Otherwise it is encoded next, and dies young
   */
  #copy(value: unknown, isKept: boolean, depth: number): unknown {
    if (!isObject(value)) return value;
    const saved = this.#saved.get(value);
    if (saved !== undefined) return saved;
    const kind = kindOf(value);
    if (kind === undefined || depth >= LIMITS.valueDepthMax)
      throw new TypeError("the state is not plain data, or is nested too deeply");
    const isLarge = kind === "map" && this.#isLarge(value as AnyMap);
    const copy = isLarge ? this.#standInFor(value as AnyMap) : this.#copyObject(value, kind, isKept, depth + 1);
    if (isKept || isLarge) this.#saved.set(value, copy);
    return copy;
  }

  #isLarge(map: AnyMap): boolean {
    return map.size > COPIED_MAP_SIZE_MAX || (this.#isStrict && map.size > 0 && this.#guards.canAdd(map));
  }

  #copyObject(value: object, kind: PlainKind, isKept: boolean, depth: number): object {
    this.#spend(BUDGET.perObject);
    switch (kind) {
      case "record": {
        const copy: Record<string, unknown> = { ...value };
        if (isBare(value)) Object.setPrototypeOf(copy, null);
        for (const key in copy) {
          this.#spend(1);
          const field = copy[key];
          if (isObject(field) && Object.hasOwn(copy, key)) copy[key] = this.#copy(field, isKept, depth);
        }
        return copy;
      }
      case "array":
        this.#spend((value as unknown[]).length);
        return this.#copyItems((value as unknown[]).slice(), isKept, depth);
      case "set":
        this.#spend(BUDGET.perEntry * (value as Set<unknown>).size);
        return new Set(this.#copyItems([...(value as Set<unknown>)], isKept, depth));
      case "map": {
        this.#spend(BUDGET.perEntry * (value as AnyMap).size);
        const copy: AnyMap = new Map();
        for (const [key, item] of Map.prototype.entries.call(value))
          copy.set(this.#copy(key, isKept, depth), this.#copy(item, isKept, depth));
        return copy;
      }
      case "date":
        return copyOf(value);
      default:
        return this.#copyBytes(value as ArrayBufferView | ArrayBuffer, isKept);
    }
  }

  #copyItems(copy: unknown[], isKept: boolean, depth: number): unknown[] {
    for (let at = 0; at < copy.length; at++) if (isObject(copy[at])) copy[at] = this.#copy(copy[at], isKept, depth);
    return copy;
  }

  #copyBytes(bytes: ArrayBufferView | ArrayBuffer, isKept: boolean): object {
    if (!isKept && this.#savedBuffers.size === 0) return copyOf(bytes);
    const buffer = ArrayBuffer.isView(bytes) ? bytes.buffer : bytes;
    let old = this.#savedBuffers.get(buffer);
    if (old === undefined) {
      if (!isKept) return copyOf(bytes);
      this.#spend(buffer.byteLength / BUDGET.bytesPerValue);
      old = buffer.slice(0);
      this.#savedBuffers.set(buffer, old);
    }
    if (!ArrayBuffer.isView(bytes)) return old;
    if (Buffer.isBuffer(bytes)) return Buffer.from(old, bytes.byteOffset, bytes.length);
    const View = (types.isUint8Array(bytes) ? Uint8Array : bytes.constructor) as DataViewConstructor;
    return new View(old, bytes.byteOffset, types.isTypedArray(bytes) ? bytes.length : bytes.byteLength);
  }

  #spend(values: number): void {
    this.#left -= values;
    if (this.#left < 0)
      throw new RangeError("too much of the state is outside of large Maps, or a command has read too much of it");
  }

  /**
   * Guards a large `Map`.
   *
   * @returns a `Map` whose iterators yield copies of its present entries
   */
  #standInFor(map: AnyMap): AnyMap {
    // V8 copies these two straight from the hash table.
    const [keys, values] = [[...Map.prototype.keys.call(map)], [...Map.prototype.values.call(map)]];
    this.#guards.add(map);
    const read = (value: unknown): unknown => this.#read(value);
    function* entries(): Generator<[unknown, unknown]> {
      for (let at = 0; at < keys.length; at++) yield [read(keys[at]), read(values[at])];
    }
    return Object.defineProperties(new Map(), {
      size: { value: keys.length },
      entries: { value: entries },
      [Symbol.iterator]: { value: entries },
      keys: { value: () => keys.map(read) },
      values: { value: () => values.map(read) },
    });
  }

  #read(value: unknown): unknown {
    if (this.#isReleased) throw new Error("the state is no longer frozen");
    if (!isObject(value)) return value;
    this.renewBudget();
    try {
      return this.#copy(value, false, 0);
    } catch (cause) {
      this.#abort(cause);
      throw cause;
    }
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}
