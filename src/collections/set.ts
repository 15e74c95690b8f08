import type { Subscription } from "../env/index.ts";
import { type CollectionDefinition, defineCollection, unknownIn } from "./definition.ts";
import { Entries } from "./entries.ts";
import type { Key } from "./keys.ts";
import type { KeyOptions, LeaseOptions, Lifetime, WatchOptions, WriteOptions, Written } from "./options.ts";
import { writeMethods } from "./read-only.ts";
import { KIND } from "./state/index.ts";
import { Values } from "./values.ts";

/** A key that was added to a set, or that is gone. `isAfterGap` marks the first event after changes were merged or dropped. */
export type SetChange<K> = Readonly<
  { key: K; position: number; isAfterGap?: true } & ({ type: "add" } | { type: "delete"; isExpired: boolean })
>;

/** A set that all members have, in order of insertion. It fits the methods of JavaScript's own sets, such as `isSubsetOf`. */
export interface ReplicatedSet<K> extends Iterable<K> {
  readonly size: number;
  has(key: K): boolean;
  keys(): IterableIterator<K>;
  /** `false`: the key was there already. Its lifetime is the new one then. */
  add(key: K, options?: WriteOptions & Lifetime): Written;
  /** Sends many keys, or endless ones, in order and in pieces. For all at once, use a `transaction`. */
  addMany(keys: Iterable<K> | AsyncIterable<K>, options?: LeaseOptions & Lifetime): Written<void>;
  delete(key: K, options?: WriteOptions): Written;
  clear(options?: LeaseOptions): Written<void>;
  /** The changes from now on. Applying them in order always yields the current state. A slow reader may get a gap, as with a map. */
  watch(options?: WatchOptions<K>): Subscription<SetChange<K>>;
}

/** Describes a set, for `collection()` of a group. @throws `bad-option` */
export function defineSet<K extends Key = string>(
  name: string,
  options: KeyOptions<K> = {},
): CollectionDefinition<ReplicatedSet<K>> {
  const parts = {
    name,
    kind: KIND.set,
    keys: options.keys,
    values: new Values<null, null>(name, undefined, undefined),
  };
  return defineCollection(name, {
    kind: KIND.set,
    writes: WRITES,
    ignored: unknownIn(options, ["keys"]),
    view: (access) => new SetView(new Entries(access, parts)),
  });
}

const WRITES = writeMethods<ReplicatedSet<Key>>({ add: true, addMany: true, delete: true, clear: true });

class SetView<K extends Key> implements ReplicatedSet<K> {
  readonly #entries: Entries<K, null, null>;

  constructor(entries: Entries<K, null, null>) {
    this.#entries = entries;
  }

  get size(): number {
    return this.#entries.size;
  }

  has(key: K): boolean {
    return this.#entries.get(key) !== undefined;
  }

  *keys(): Generator<K, undefined, unknown> {
    for (const { key } of this.#entries.all()) yield key as K;
    return undefined;
  }

  [Symbol.iterator](): Iterator<K> {
    return this.keys();
  }

  add(key: K, options: WriteOptions & Lifetime = {}): Written {
    return this.#entries.put(key, null, options);
  }

  addMany(keys: Iterable<K> | AsyncIterable<K>, options: LeaseOptions & Lifetime = {}): Written<void> {
    return this.#entries.putMany(keys, options, (key) => [key, null]);
  }

  delete(key: K, options: WriteOptions = {}): Written {
    return this.#entries.delete(key, options);
  }

  clear(options: LeaseOptions = {}): Written<void> {
    return this.#entries.clear(options);
  }

  watch(options: WatchOptions<K> = {}): Subscription<SetChange<K>> {
    return this.#entries.watch(options, ({ key, position, after, isExpired }, mark) => {
      const common = { key: key as K, position, ...mark };
      return after === undefined ? { ...common, type: "delete", isExpired } : { ...common, type: "add" };
    });
  }
}
