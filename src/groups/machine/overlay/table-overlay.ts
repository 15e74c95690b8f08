import { Delta } from "./delta.ts";
import type { ViewContext } from "./overlay.ts";

type Table = Map<unknown, unknown> | Set<unknown>;
type Method = (this: unknown, ...args: unknown[]) => unknown;

/** The prototype of all iterators of the platform. In newer versions of Node it has helpers such as `map`. */
const IteratorPrototype: object = Object.getPrototypeOf(Object.getPrototypeOf([].values()));

/** Methods that combine or compare sets. Node has them since version 22. */
const SET_ALGEBRA: ReadonlySet<PropertyKey> = new Set([
  "union",
  "intersection",
  "difference",
  "symmetricDifference",
  "isSubsetOf",
  "isSupersetOf",
  "isDisjointFrom",
]);

/**
 * A copy-on-write view of a map or set in the state, for a trial run. A set is treated as a map from each value to
 * itself.
 */
export class TableOverlay implements ProxyHandler<Table> {
  readonly #views: ViewContext;
  readonly #prototype: object;
  readonly #isMap: boolean;
  #proxy: unknown;
  /** The real table, until `clear`. */
  #base: Table;
  /** The changes. Undefined for a table that is only read, as most are. */
  #delta: Delta<unknown> | undefined;

  private constructor(base: Table, isMap: boolean, views: ViewContext) {
    this.#base = base;
    this.#isMap = isMap;
    this.#views = views;
    this.#prototype = Object.getPrototypeOf(base);
  }

  static viewOf(base: Table, isMap: boolean, views: ViewContext): object {
    const overlay = new TableOverlay(base, isMap, views);
    const proxy = new Proxy(base, overlay);
    overlay.#proxy = proxy;
    return proxy;
  }

  get(_target: Table, key: PropertyKey, receiver: unknown): unknown {
    if (key === "size") return this.#base.size - (this.#delta?.removed.size ?? 0) + (this.#delta?.added.size ?? 0);
    const method = this.#commonMethod(key) ?? (this.#isMap ? this.#methodOfMap(key) : this.#methodOfSet(key));
    if (method !== undefined) return method;
    // Code that checks the class may then read internal slots, which a proxy does not have.
    if (key === Symbol.toStringTag) this.#views.markInexact();
    return Reflect.get(this.#prototype, key, receiver);
  }

  ownKeys(): (string | symbol)[] {
    this.#views.markInexact();
    return [];
  }

  set(): boolean {
    return this.#views.giveUp("a named field of a map or a set");
  }

  defineProperty(): boolean {
    return this.#views.giveUp("a named field of a map or a set");
  }

  deleteProperty(target: Table, key: PropertyKey): boolean {
    return !Object.hasOwn(target, key) || this.#views.giveUp("a named field of a map or a set");
  }

  setPrototypeOf(): boolean {
    return this.#views.giveUp("a map or a set gets another prototype");
  }

  preventExtensions(): boolean {
    return this.#views.giveUp("a map or a set is frozen");
  }

  #commonMethod(key: PropertyKey): Method | undefined {
    switch (key) {
      case "has":
        return (item) => this.#has(this.#views.find(item));
      case "delete":
        return (item) => this.#delete(this.#views.find(item));
      case "clear":
        return () => this.#clear();
      case "keys":
        return () => this.#iterate((item) => this.#views.view(item));
      case "entries":
        return () => this.#iterate((item, value) => [this.#views.view(item), this.#views.view(value)]);
      case "forEach":
        return (callback, self) => {
          const entries = this.#iterate((item, value) => [
            this.#views.view(value),
            this.#views.view(item),
            this.#proxy,
          ]);
          for (const entry of entries) Reflect.apply(callback as Method, self, entry as unknown[]);
        };
      default:
        return undefined;
    }
  }

  #methodOfMap(key: PropertyKey): Method | undefined {
    switch (key) {
      case "get":
        return (item) => {
          const known = this.#views.find(item);
          return this.#has(known) ? this.#views.view(this.#valueOf(known)) : undefined;
        };
      case "set":
        return (item, value) => this.#set(this.#views.keep(item), this.#views.keep(value));
      case "getOrInsert":
        return key in this.#prototype ? (item, value) => this.#getOrInsert(item, () => value) : undefined;
      case "getOrInsertComputed":
        return key in this.#prototype ? (item, compute) => this.#getOrInsert(item, compute as Method) : undefined;
      case "values":
        return () => this.#iterate((_item, value) => this.#views.view(value));
      case Symbol.iterator:
        return this.#commonMethod("entries");
      default:
        return undefined;
    }
  }

  #methodOfSet(key: PropertyKey): Method | undefined {
    switch (key) {
      case "add":
        return (item) => {
          const kept = this.#views.keep(item);
          return this.#has(kept) ? this.#proxy : this.#set(kept, kept);
        };
      case "values":
      case Symbol.iterator:
        return this.#commonMethod("keys");
      default: {
        const inherited: unknown = SET_ALGEBRA.has(key) ? Reflect.get(this.#prototype, key) : undefined;
        if (typeof inherited !== "function") return undefined;
        return (...args) => {
          const set = this.#proxy as Set<unknown>;
          this.#views.countCopy(set.size);
          return Reflect.apply(inherited, new Set(set), args);
        };
      }
    }
  }

  #has(key: unknown): boolean {
    return this.#delta?.added.has(key) === true || this.#isInBase(key);
  }

  #isInBase(key: unknown): boolean {
    return this.#base.has(key) && this.#delta?.removed.has(key) !== true;
  }

  /** The value of a key that the table has. */
  #valueOf(key: unknown): unknown {
    if (!this.#isMap) return key;
    if (this.#delta?.values.has(key) === true) return this.#delta.values.get(key);
    return (this.#base as Map<unknown, unknown>).get(key);
  }

  #set(key: unknown, value: unknown): unknown {
    this.#delta ??= new Delta();
    this.#delta.set(key, value, this.#isInBase(key));
    return this.#proxy;
  }

  #getOrInsert(item: unknown, compute: Method): unknown {
    if (typeof compute !== "function") throw new TypeError("the callback is not a function");
    const key = this.#views.find(item);
    if (!this.#has(key)) this.#set(this.#views.keep(item), this.#views.keep(compute(item === 0 ? 0 : item)));
    return this.#views.view(this.#valueOf(key));
  }

  #delete(key: unknown): boolean {
    if (!this.#has(key)) return false;
    this.#delta ??= new Delta();
    this.#delta.delete(key, this.#isInBase(key));
    return true;
  }

  #clear(): void {
    this.#base = this.#isMap ? new Map() : new Set();
    if (this.#delta === undefined) return;
    // Active iterators continue with the entries that are added from now on.
    this.#delta.values.clear();
    this.#delta.removed.clear();
    this.#delta.added.clear();
  }

  /** Behaves like a native map or set iterator: it includes entries added during iteration and skips deleted ones. */
  #iterate(pick: (key: unknown, value: unknown) => unknown): IterableIterator<unknown> {
    const base = this.#base;
    const first = base.keys();
    let rest: Iterator<unknown> | undefined;
    const next = (): IteratorResult<unknown, undefined> => {
      while (rest === undefined) {
        const { done, value: key } = first.next();
        if (done === true || this.#base !== base) {
          this.#delta ??= new Delta();
          rest = this.#delta.added.keys();
        } else if (this.#delta?.removed.has(key) === true) this.#views.count(1);
        else return { value: pick(key, this.#valueOf(key)), done: false };
      }
      const { done, value: key } = rest.next();
      return done === true ? { value: undefined, done } : { value: pick(key, this.#valueOf(key)), done: false };
    };
    return Object.assign(Object.create(IteratorPrototype) as IterableIterator<unknown>, { next });
  }
}
