import { LIMITS } from "../../../env/index.ts";
import { kindOf, type PlainKind } from "./plain-kinds.ts";

/**
 * Deep-copies plain data, so that an application that modifies a query result cannot change a replica.
 *
 * Values that are not plain data are not copied, even when nested. Shared and circular references are preserved. There
 * is no depth limit.
 */
export function copyOf<T>(value: T): T {
  return isObject(value) ? (new Copier().copy(value) as T) : value;
}

/**
 * Like `copyOf`, for a state that a command is tried on. Returns undefined if the state is not plain data, because the
 * copy would share that part, or if it is too large to copy in one event-loop tick.
 */
export function trialCopyOf<T extends object>(state: T): T | undefined {
  return checkedCopyOf(state, new Copier(new TrialCheck(LIMITS.trialValuesMax)));
}

/**
 * Like `trialCopyOf`, with a lower limit, toward which binary data counts too.
 *
 * @param references - `split` copies an object once for each place where it is, as a snapshot does
 */
export function smallCopyOf<T extends object>(
  state: T,
  valuesMax: number,
  references: "shared" | "split",
): { readonly copy: T; readonly values: number } | undefined {
  const check = new TrialCheck(valuesMax, BYTES_PER_VALUE);
  const copy = checkedCopyOf(state, new Copier(check, references === "split"));
  return copy && { copy, values: check.values };
}

function checkedCopyOf<T extends object>(state: T, copier: Copier): T | undefined {
  try {
    return copier.copy(state) as T;
  } catch (cause) {
    if (cause === NOT_COPIED) return undefined;
    throw cause;
  }
}

/** Copying this many bytes takes about as long as copying one value. */
const BYTES_PER_VALUE = 256;
const NOT_COPIED = Symbol("not copied");

/** Counts and validates each object of a state before it is copied. */
class TrialCheck {
  values = 0;
  #objects = 0;
  readonly #valuesMax: number;
  readonly #bytesPerValue: number;

  constructor(valuesMax: number, bytesPerValue = Number.POSITIVE_INFINITY) {
    this.#valuesMax = valuesMax;
    this.#bytesPerValue = bytesPerValue;
  }

  /** @throws NOT_COPIED */
  add(source: object, kind: PlainKind | undefined): void {
    if (kind === undefined || ++this.#objects > LIMITS.trialObjectsMax) throw NOT_COPIED;
    if (kind === "record" || kind === "array") {
      const values = kind === "array" ? (source as unknown[]) : Object.values(source);
      // Each key of a large object takes as long to copy as a whole small one.
      if (kind === "record" && values.length > LIMITS.trialObjectsMax) throw NOT_COPIED;
      this.#addValues(values, values.length);
    } else if (kind === "map" || kind === "set") {
      const table = source as Table;
      this.#addValues(table.values(), table.size);
      if (kind === "map") this.#addValues(table.keys(), table.size);
    } else if (kind !== "date") {
      this.#addValues([], Math.floor((source as ArrayBuffer).byteLength / this.#bytesPerValue));
    }
  }

  #addValues(values: Iterable<unknown>, count: number): void {
    this.values += count;
    if (this.values > this.#valuesMax) throw NOT_COPIED;
    for (const value of values) if (typeof value === "function" || typeof value === "symbol") throw NOT_COPIED;
  }
}

/** Up to this many objects, a search through all of them is faster than a map. */
const SEARCHED_ONE_BY_ONE_MAX = 12;

class Copier {
  /** The objects visited so far, and the copy of each at the same index. */
  readonly #sources: object[] = [];
  readonly #copies: object[] = [];
  #places: Map<object, number> | undefined;
  /**
   * Copies whose items are still those of the original. Maps and sets are still empty, and come with their original.
   */
  readonly #records: Record<string, unknown>[] = [];
  readonly #arrays: unknown[][] = [];
  readonly #tables: (readonly [Table, Table])[] = [];
  readonly #check: TrialCheck | undefined;
  readonly #splits: boolean;

  /** @param splits - an object gets a new copy each time that it is found. Only `check` then ends a cycle */
  constructor(check?: TrialCheck, splits = false) {
    this.#check = check;
    this.#splits = splits;
  }

  copy(root: object): object {
    const copy = this.#copyOf(root);
    // Filling a copy may add further copies to these lists. So any depth works without recursion.
    for (;;) {
      const record = this.#records.pop();
      if (record !== undefined) this.#fillRecord(record);
      const array = this.#arrays.pop();
      if (array !== undefined) this.#fillArray(array);
      const table = this.#tables.pop();
      if (table !== undefined) this.#fillTable(...table);
      if (record === undefined && array === undefined && table === undefined) return copy;
    }
  }

  #copyOf(source: object): object {
    if (this.#splits) return this.#createShallowCopy(source);
    const known = this.#indexOfSource(source);
    if (known !== undefined) return this.#copies[known] as object;
    const copy = this.#createShallowCopy(source);
    this.#places?.set(source, this.#sources.length);
    this.#sources.push(source);
    this.#copies.push(copy);
    return copy;
  }

  #copyValue(value: unknown): unknown {
    return isObject(value) ? this.#copyOf(value) : value;
  }

  #indexOfSource(source: object): number | undefined {
    if (this.#places === undefined) {
      if (this.#sources.length < SEARCHED_ONE_BY_ONE_MAX) {
        const place = this.#sources.indexOf(source);
        return place < 0 ? undefined : place;
      }
      this.#places = new Map(this.#sources.map((one, place) => [one, place]));
    }
    return this.#places.get(source);
  }

  #createShallowCopy(source: object): object {
    const kind = kindOf(source);
    this.#check?.add(source, kind);
    switch (kind) {
      case "record": {
        const copy: Record<string, unknown> = { ...source };
        if (Object.getPrototypeOf(source) === null) Object.setPrototypeOf(copy, null);
        if (holdsObjects(copy)) this.#records.push(copy);
        return copy;
      }
      case "array": {
        const copy = (source as unknown[]).slice();
        // The result of `match` has named fields in addition to its items.
        if ("groups" in source) Object.assign(copy, source);
        if (copy.some(isObject)) this.#arrays.push(copy);
        return copy;
      }
      case "map":
        return this.#queueTable(new Map(), source as Table);
      case "set":
        return this.#queueTable(new Set(), source as Table);
      case "date":
        return new ((source as Date).constructor as DateConstructor)((source as Date).getTime());
      case "typed":
        // `Buffer` overrides `slice` with a version that does not copy.
        return slice.call(source as Uint8Array);
      case "buffer":
        return copyOfBuffer(source as ArrayBuffer | DataView);
      default:
        return source;
    }
  }

  #queueTable(copy: Table, source: Table): Table {
    this.#tables.push([copy, source]);
    return copy;
  }

  #fillRecord(copy: Record<string, unknown>): void {
    for (const key of Object.keys(copy)) {
      const value = copy[key];
      if (isObject(value)) copy[key] = this.#copyOf(value);
    }
  }

  #fillArray(copy: unknown[]): void {
    for (let at = 0; at < copy.length; at++) {
      const item = copy[at];
      if (isObject(item)) copy[at] = this.#copyOf(item);
    }
  }

  #fillTable(copy: Table, source: Table): void {
    if (copy instanceof Map)
      for (const [key, value] of source as Map<unknown, unknown>)
        copy.set(this.#copyValue(key), this.#copyValue(value));
    else for (const value of source as Set<unknown>) copy.add(this.#copyValue(value));
  }
}

type Table = Map<unknown, unknown> | Set<unknown>;

const { slice } = Object.getPrototypeOf(Uint8Array.prototype) as Uint8Array;

function copyOfBuffer(source: ArrayBuffer | DataView): ArrayBuffer | DataView {
  if (!ArrayBuffer.isView(source)) return source.slice(0);
  const { buffer, byteOffset, byteLength } = source;
  return new DataView(buffer.slice(byteOffset, byteOffset + byteLength) as ArrayBuffer);
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

function holdsObjects(record: Readonly<Record<string, unknown>>): boolean {
  for (const key in record) if (isObject(record[key])) return true;
  return false;
}

/**
 * Copies a value. If reading it throws, as a getter may, it is returned as is, so that the error reaches the caller
 * instead of the replica.
 */
export function copyIfPossible<T>(value: T): T {
  try {
    return copyOf(value);
  } catch {
    return value;
  }
}
