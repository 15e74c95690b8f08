import { LIMITS } from "../env/index.ts";
import { SMALL_TABLE_KEYS_MAX as FEW_KEYS, HashFloodGuard } from "./hash-flood-guard.ts";
import { FORM_1, type ValueForm } from "./messagepack-tokens.ts";

/**
 * Estimated memory of the parts of a value, in bytes. Strings, numbers and keys are not counted: they take a small
 * multiple of their encoded length, which is already bounded. These numbers must never change, because all replicas
 * have to reject the same values.
 */
export const MEMORY = {
  /** One item of an array, or one field of a record. */
  place: 8,
  array: 48,
  record: 64,
  /** The key of a field, and what the record needs to find it. */
  key: 32,
  /** An empty map or set. */
  table: 184,
  /** One key, value or item of a map or set. */
  tablePlace: 24,
  date: 112,
  /** Bytes take this much in addition to their length. */
  bytes: 208,
} as const;

/**
 * Ordinary numeric keys are not checked in a value with at most this many map keys and set items. Stored values of form
 * 1 may have any numbers up to this size.
 */
const UNCHECKED_KEYS_MAX = FORM_1.itemsMax / 2;

/** A message shows this many steps from each end of a long path. */
const STEPS_REPORTED = 6;

/**
 * A value that cannot be written or read. The message continues after the name of the value ("is a function"), and
 * contains nothing of the value's content.
 */
export class RefusedValue extends Error {
  /** The path to the rejected part, innermost step first. */
  readonly #steps: string[] = [];
  readonly #isOfWhole: boolean;

  /** @param isOfWhole - true if the message is about the whole value, not about the part where the problem was found */
  constructor(message: string, isOfWhole = false) {
    super(message);
    this.#isOfWhole = isOfWhole;
  }

  /** Adds a step to the path: the part's location in its parent, such as `.name` or `[3]`. */
  addStep(step: string): this {
    this.#steps.push(step);
    return this;
  }

  /**
   * The full message, such as "value.orders[3].buyer is an instance of Buyer".
   *
   * @param name - the name of the whole value
   */
  messageFor(name: string): string {
    if (this.#isOfWhole) return `${name} ${this.message}`;
    const steps = this.#steps.reverse();
    if (steps.length > 2 * STEPS_REPORTED) steps.splice(STEPS_REPORTED, steps.length - 2 * STEPS_REPORTED, "…");
    return `${name}${steps.join("")} ${this.message}`;
  }
}

/** The part of `ByteWriter` and `ByteReader` that controls the form of values. */
interface Forms {
  readonly valueForm: ValueForm;
  valueFormSeen: ValueForm;
}

/**
 * Limits the size of a value while it is written or read. Writer and reader count in the same way, so every written
 * value can be read.
 *
 * Up to `FORM_1.itemsMax` items, their number bounds the memory. Values with more items are form 2, and there the
 * estimate of their memory is limited.
 */
export class ValueBudget<Bytes extends Forms> {
  protected bytes: Bytes;
  readonly #none: Bytes;
  #items = 0;
  #memory = 0;
  #keys = 0;

  /**
   * Reused for many values, because creating this object costs as much as writing a small value.
   *
   * @param none - an empty reader or writer, which replaces the last one after use
   */
  constructor(none: Bytes) {
    this.bytes = none;
    this.#none = none;
  }

  begin(bytes: Bytes): this {
    this.bytes = bytes;
    this.#items = 0;
    this.#memory = 0;
    this.#keys = 0;
    return this;
  }

  /** The estimated memory of the current value, or of the last one. */
  get memory(): number {
    return this.#memory;
  }

  /** Drops the reference to the reader or writer, so that its bytes can be collected. */
  end(): void {
    this.bytes = this.#none;
  }

  /**
   * Called for a part that only form 2 can contain.
   *
   * @param what - the message of `RefusedValue`
   * @throws RefusedValue if only form 1 is allowed
   */
  requireForm2(what: string, isOfWhole = false): void {
    if (this.bytes.valueForm === 1) throw new RefusedValue(`${what}, which not all peers can read yet`, isOfWhole);
    if (this.bytes.valueFormSeen === 1) this.bytes.valueFormSeen = 2;
  }

  /**
   * Counts an array, record, map or set.
   *
   * @param items - number of items, keys and values
   * @param bytes - estimated memory, items included
   * @throws RefusedValue
   */
  countItems(items: number, depth: number, bytes: number): void {
    this.#items += items;
    this.#memory += bytes;
    if (depth >= FORM_1.depthMax) this.#checkDepth(depth);
    if (this.#items <= FORM_1.itemsMax) return;
    this.requireForm2(`has more than ${FORM_1.itemsMax} items`, true);
    this.#checkMemory();
  }

  /**
   * Counts the memory of a part without items.
   *
   * @throws RefusedValue
   */
  countMemory(bytes: number): void {
    this.#memory += bytes;
    if (this.#items > FORM_1.itemsMax) this.#checkMemory();
  }

  /** Called before the `count` keys of a map or items of a set. Returns undefined if they need no check. */
  beginKeys(count: number): HashFloodGuard | undefined {
    this.#keys += count;
    return count > FEW_KEYS ? new HashFloodGuard(count, this.#keys > UNCHECKED_KEYS_MAX) : undefined;
  }

  /**
   * Checks the next key or item.
   *
   * @throws RefusedValue if the keys so far collide too often
   */
  addKey(keys: HashFloodGuard | undefined, key: unknown): void {
    if (keys?.add(key) !== false) return;
    throw new RefusedValue("has numeric Map keys or Set items that cause too many hash collisions", true);
  }

  #checkDepth(depth: number): void {
    if (depth >= LIMITS.valueDepthMax)
      throw new RefusedValue(`is circular or nested more than ${LIMITS.valueDepthMax} levels deep`);
    this.requireForm2(`is nested more than ${FORM_1.depthMax} levels deep`);
  }

  #checkMemory(): void {
    if (this.#memory <= LIMITS.valueMemoryBytesMax) return;
    throw new RefusedValue(`takes more than ${LIMITS.valueMemoryBytesMax / 2 ** 20} MiB of memory`, true);
  }
}
