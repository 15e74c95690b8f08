import { badOption, checkNotPromise, type Subscription } from "../env/index.ts";
import type { Deadline } from "../groups/index.ts";
import type { Schema } from "../wire/index.ts";
import { type EntryChange, EntryChanges, type GapMark } from "./entry-changes.ts";
import { type Key, parseKey } from "./keys.ts";
import type { Access, Request } from "./member/access.ts";
import {
  checkWriteOptions,
  type Lifetime,
  lifetimeOf,
  notesOf,
  type WatchOptions,
  type WriteOptions,
  type Written,
} from "./options.ts";
import { sendMany } from "./send-many.ts";
import type { KeyedCollection, Kind, LifetimeChange, Operation, Put, StoredEntry } from "./state/index.ts";
import type { Values } from "./values.ts";

export interface EntriesParts<K, V, In> {
  readonly name: string;
  readonly kind: Kind;
  readonly keys?: Schema<K> | undefined;
  readonly values: Values<V, In>;
}

/** Reads and writes entries by their keys: what maps, sets, cells and values that are set once have in common. */
export class Entries<K extends Key, V, In> {
  readonly #access: Access;
  readonly #parts: EntriesParts<K, V, In>;

  constructor(access: Access, parts: EntriesParts<K, V, In>) {
    this.#access = access;
    this.#parts = parts;
  }

  /** All entries, in order of insertion. */
  get all(): KeyedCollection["entries"] {
    const { name, kind } = this.#parts;
    return (this.#access.read(name, kind) as KeyedCollection | undefined)?.entries ?? NONE;
  }

  get(key: K): StoredEntry | undefined {
    const { name, kind } = this.#parts;
    const checked = this.#checked(key);
    return (this.#access.read(name, kind, checked) as KeyedCollection | undefined)?.entries.get(checked);
  }

  put(key: K, value: In, options: WriteOptions & Lifetime): Written {
    return this.#write(key, options, (checked) => this.#put(checked, value, lifetimeOf(options)), [value]);
  }

  delete(key: K, options: WriteOptions): Written {
    return this.#write(key, options, (checked) => this.#operation(2, { key: checked }));
  }

  clear(options: Deadline): Written<void> {
    return this.#access.write(() => ({ operations: [this.#operation(3, {})], resultOf: () => undefined }), options);
  }

  touch(key: K, options: Deadline & Lifetime): Written {
    return this.#write(key, options, (checked) => {
      return this.#operation(5, { key: checked, lifetime: lifetimeOf(options) });
    });
  }

  /** @throws `bad-option` if the program encodes the numbers itself, since the group could not add to them */
  add(key: K, by: number, options: WriteOptions & Lifetime): Written<number> {
    return this.#access.write(() => {
      checkWriteOptions(options);
      if (!this.#parts.values.arePlain)
        throw badOption("codec", "hides the numbers from the group, which has to add to them");
      if (!Number.isFinite(by)) throw badOption("by", `must be a number, and is ${by}`);
      const checked = this.#checked(key);
      return {
        operations: [this.#operation(4, { key: checked, by, lifetime: lifetimeOf(options) })],
        notes: notesOf(options, this.#parts.name, checked),
        resultOf: (answer) => answer as number,
        otherwise: { result: Number.NaN },
      };
    }, options);
  }

  update<R extends In | undefined>(key: K, next: (now: V | undefined) => R, options: Deadline & Lifetime): Written<R> {
    return this.#access.write(() => {
      checkWriteOptions(options);
      const { name, values } = this.#parts;
      const entry = this.get(key);
      const result = checkNotPromise("next", next(entry && values.decode(entry.value))) as R;
      const checked = this.#checked(key);
      const lifetime = options.ttlMs === undefined && options.leaseMs === undefined ? "kept" : lifetimeOf(options);
      return {
        operations: [
          result === undefined
            ? this.#operation(2, { key: checked })
            : this.#put(checked, result as Exclude<R, undefined>, lifetime),
        ],
        notes: [{ type: "key", collection: name, key: checked, position: entry?.position ?? 0 }],
        resultOf: () => result,
        values: [result],
      };
    }, options);
  }

  /** Sends many entries, in commands of a fair size, so that others have their turn between them. */
  putMany(
    entries: Iterable<readonly [K, In]> | AsyncIterable<readonly [K, In]>,
    options: Deadline & Lifetime,
  ): Written<void> {
    this.#access.assertAlone("setMany");
    const sending = sendMany(this.#access, entries, options, ([key, value]) => {
      const operation = this.#put(this.#checked(key), value, lifetimeOf(options));
      return { operation, bytes: operation.value.length + String(operation.key).length * 3 };
    });
    const written = sending.then(({ position }) => ({ position, result: undefined }));
    return this.#access.allowUnhandled(written, options);
  }

  /** @param first - an event that comes before all others */
  watch<T>(
    { initial, where, signal }: WatchOptions<K>,
    eventOf: (change: EntryChange, mark: GapMark | undefined) => T,
    first?: EntryChange,
  ): Subscription<T> {
    const { name, kind } = this.#parts;
    const isWanted = where === undefined ? () => true : (key: Key) => where(key as K);
    // Also finds out whether this member may answer yet.
    const now = this.#access.read(name, kind);
    const changes = new EntryChanges(isWanted, eventOf);
    if (first !== undefined) changes.push(first);
    if (initial === true) changes.begin(now);
    return this.#access.watch(name, changes, { signal });
  }

  /** The request is made once, since the program may change its value while the call waits for its turn. */
  #write(key: K, options: WriteOptions, operationOf: (key: Key) => Operation, values?: readonly unknown[]): Written {
    let request: Request<boolean> | undefined;
    return this.#access.write(() => {
      if (request !== undefined) return request;
      checkWriteOptions(options);
      const checked = this.#checked(key);
      const notes = notesOf(options, this.#parts.name, checked);
      request = { operations: [operationOf(checked)], notes, resultOf: asItIs, otherwise: UNCHANGED, values };
      return request;
    }, options);
  }

  #put(key: Key, value: In, lifetime: LifetimeChange): Put {
    const { name: collection, kind, values } = this.#parts;
    return { code: 1, kind, collection, key, value: values.encode(value), lifetime };
  }

  #operation(code: number, fields: object): Operation {
    const { name: collection, kind } = this.#parts;
    return { code, kind, collection, ...fields };
  }

  #checked(key: K): Key {
    return parseKey(this.#parts.name, this.#parts.keys, key);
  }
}

const UNCHANGED = { result: false };
const asItIs = (answer: unknown): boolean => answer as boolean;

const NONE: KeyedCollection["entries"] = new Map();
