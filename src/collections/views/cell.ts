import { checkFields, DEADLINE, type Deadline, limitWait, type Subscription, type Wait } from "../../env/index.ts";
import { type CollectionDefinition, defineCollection, ON_WRITES } from "../definition.ts";
import type { Access } from "../member/access-types.ts";
import { checkMethodOptions, NO_OPTIONS } from "../member/write-helpers.ts";
import { allWritesOf, remoteCallsOf } from "../methods.ts";
import type { LeaseOptions, Lifetime, ValueOptions, WriteOptions, Written } from "../options.ts";
import { writeMethods } from "../read-only.ts";
import { KIND } from "../state/index.ts";
import type { DELETE, Updated } from "../update-result.ts";
import { Values } from "../values.ts";
import { Entries } from "./entries.ts";
import type { MapEntry } from "./map.ts";
import { checkReadOptions } from "./read-options.ts";
import { showContents } from "./show.ts";

/** A single replicated value. */
export interface Cell<Value, In = Value> {
  /**
   * Returns a copy of the value, or `undefined` if none is set. Can be stale on a member, even on the leader, unless
   * you await `group.sync()` first. A client reads strongly by default.
   *
   * @throws `not-ready` on a member that has not been online yet
   */
  get(): Value | undefined;
  /**
   * Returns the value with its `position` and remaining lifetime, or `undefined` if none is set. Can be stale on a
   * member, even on the leader, unless you await `group.sync()` first. A client reads strongly by default.
   *
   * @throws `not-ready` on a member that has not been online yet
   */
  entry(): MapEntry<Value> | undefined;
  /**
   * Resolves with the value as soon as this member has one. Waits forever without `timeoutMs` if no value is set,
   * whereas `get` returns immediately.
   */
  value(options?: Deadline): Promise<Value>;
  /**
   * Stores the value. Removes the value's expiry, unless you pass a new one. Resolves with `{ position, result }`,
   * which is always truthy: `result` is `false` if `ifPosition` did not hold.
   */
  set(value: In, options?: WriteOptions & Lifetime): Written;
  /**
   * Deletes the value. Resolves with `{ position, result }`, which is always truthy. `result` is `false` if no value
   * was set, or if `ifPosition` did not hold.
   */
  delete(options?: WriteOptions): Written;
  /**
   * Atomically replaces the value with what `next` returns, like a map's `update`, and `DELETE` deletes it. `next`
   * runs again after a conflict, so it must have no side effects. The result is the new value.
   */
  update<Result extends In | typeof DELETE>(
    next: (now: Value | undefined) => Result,
    options?: WriteOptions & Lifetime,
  ): Written<Updated<Result>>;
  /**
   * Yields the current value, then the value after each change (`undefined` if unset). Values can be skipped in the
   * same cases as a map's changes. The subscription's `isAfterGap` is true if that happened just before the latest
   * value.
   */
  watch(options?: Wait): Subscription<Value | undefined> & { readonly isAfterGap: boolean };
}

/** A write-once value: the first write wins. */
export interface Once<Value, In = Value> {
  /**
   * Returns a copy of the value, or `undefined` if none is set. Can be stale on a member, even on the leader, unless
   * you await `group.sync()` first. A client reads strongly by default.
   *
   * @throws `not-ready` on a member that has not been online yet
   */
  get(): Value | undefined;
  /**
   * Resolves with the value as soon as this member has one. Waits forever without `timeoutMs` if no value is set,
   * whereas `get` returns immediately.
   */
  value(options?: Deadline): Promise<Value>;
  /**
   * Stores the value if none is set yet. Otherwise the first value stays, and the result is `false`: the call does not
   * throw, except in a transaction.
   */
  set(value: In, options?: LeaseOptions): Written;
}

/**
 * Defines a single replicated value, such as a setting.
 *
 * @example
 * const discount = shop.collection(defineCell<number>("discount"));
 * await discount.set(15);
 * discount.get(); // 15
 *
 * @throws `bad-option`
 */
export function defineCell<Value, In = Value>(
  name: string,
  options: ValueOptions<Value, In> = {},
): CollectionDefinition<Cell<Value, In>> {
  checkFields(options, "options", ["schema", "codec"], ON_WRITES);
  const values = new Values(name, options.schema, options.codec);
  const parts = { name, kind: KIND.cell, values };
  return defineCollection(name, {
    kind: KIND.cell,
    options,
    writes: CELL_WRITES,
    remote: { ...remoteCallsOf("cell"), watch: "value" },
    hasCodec: options.codec !== undefined,
    view: (access) => new CellView(access, new Entries(access, parts), values),
  });
}

/**
 * Defines a write-once value. If several nodes set it, the first write wins.
 *
 * @example
 * const winner = shop.collection(defineOnce<string>("winner"));
 * const { result: isFirst } = await winner.set("ada");
 *
 * @throws `bad-option`
 */
export function defineOnce<Value, In = Value>(
  name: string,
  options: ValueOptions<Value, In> = {},
): CollectionDefinition<Once<Value, In>> {
  checkFields(options, "options", ["schema", "codec"], ON_WRITES);
  const values = new Values(name, options.schema, options.codec);
  const parts = { name, kind: KIND.once, values };
  return defineCollection(name, {
    kind: KIND.once,
    options,
    writes: ONCE_WRITES,
    remote: remoteCallsOf("once"),
    hasCodec: options.codec !== undefined,
    view: (access) => new OnceView(access, new Entries(access, parts), values),
  });
}

const CELL_WRITES = writeMethods<Cell<unknown>>(allWritesOf("cell"));
const ONCE_WRITES = writeMethods<Once<unknown>>(allWritesOf("once"));

/** The key of the only entry. */
const ONLY = 0;

class OnceView<V, In> implements Once<V, In> {
  readonly #access: Access;
  protected readonly entries: Entries<number, V, In>;
  protected readonly values: Values<V, In>;

  constructor(access: Access, entries: Entries<number, V, In>, values: Values<V, In>) {
    this.#access = access;
    this.entries = entries;
    this.values = values;
    showContents(this, access, () => ({
      [this instanceof CellView ? "cell" : "once"]: entries.name,
      value: this.get(),
    }));
  }

  get(options?: unknown): V | undefined {
    checkReadOptions("get", options);
    const stored = this.entries.get(ONLY);
    return stored && this.values.decode(stored.value);
  }

  async value(options: Deadline = {}): Promise<V> {
    checkMethodOptions({ name: "value", takes: DEADLINE }, options);
    const stored = await limitWait(this.#access.env, { method: "value" }, options, (signal) =>
      this.#access.until(() => this.entries.get(ONLY), { signal }),
    );
    return this.values.decode(stored.value);
  }

  set(value: In, options: LeaseOptions = NO_OPTIONS): Written {
    return this.entries.putOnce(ONLY, value, options);
  }
}

class CellView<V, In> extends OnceView<V, In> implements Cell<V, In> {
  readonly #access: Access;

  constructor(access: Access, entries: Entries<number, V, In>, values: Values<V, In>) {
    super(access, entries, values);
    this.#access = access;
  }

  entry(options?: unknown): MapEntry<V> | undefined {
    checkReadOptions("entry", options);
    const stored = this.entries.get(ONLY);
    if (stored === undefined) return undefined;
    const { value, position, lifetime } = stored;
    return { value: this.values.decode(value), position, expiresInMs: this.#access.leftMs(lifetime) };
  }

  override set(value: In, options: WriteOptions & Lifetime = NO_OPTIONS): Written {
    return this.entries.put(ONLY, value, options);
  }

  delete(options: WriteOptions = NO_OPTIONS): Written {
    return this.entries.delete(ONLY, options);
  }

  update<R extends In | typeof DELETE>(
    next: (now: V | undefined) => R,
    options: WriteOptions & Lifetime = NO_OPTIONS,
  ): Written<Updated<R>> {
    return this.entries.update(ONLY, next, options);
  }

  watch(options: Wait = {}): ReturnType<Cell<V>["watch"]> {
    const isEmpty = this.entries.get(ONLY) === undefined;
    const none = { key: ONLY, position: 0, before: undefined, after: undefined, isExpired: false };
    let isAfterGap = false;
    const values = this.entries.watch(
      { ...options, initial: true },
      ({ after }, mark) => {
        isAfterGap = mark !== undefined;
        return after && this.values.decode(after.value);
      },
      isEmpty ? none : undefined,
    );
    return Object.defineProperty(values, "isAfterGap", { get: () => isAfterGap }) as ReturnType<Cell<V>["watch"]>;
  }
}
