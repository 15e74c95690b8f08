import type { ViewContext } from "./overlay.ts";

/** Marks a missing item. */
const HOLE = Symbol("hole");

/**
 * A copy-on-write view of an array in the state, for a trial run.
 *
 * Array methods work on a proxy, because the language defines them in terms of reads and writes. Methods that move
 * every item would be slow that way, so they work on a copy.
 */
export class ArrayOverlay implements ProxyHandler<unknown[]> {
  readonly #views: ViewContext;
  readonly #prototype: object;
  /** Writes throw, as for any frozen array. */
  readonly #isFrozen: boolean;
  #proxy: unknown;
  /** The real array, or a copy that methods may change. */
  #items: unknown[];
  #isCopy = false;
  /** Items before this index are in `#items`, unless they have changed. */
  #kept: number;
  #length: number;
  /** Changed items by index. Undefined for an array that is only read, as most are. */
  #changed: Map<number, unknown> | undefined;

  private constructor(base: unknown[], views: ViewContext) {
    this.#items = base;
    this.#views = views;
    this.#prototype = Object.getPrototypeOf(base);
    this.#kept = base.length;
    this.#length = base.length;
    this.#isFrozen = Object.isFrozen(base);
    if (!this.#isFrozen && !Object.isExtensible(base)) views.giveUp("a sealed array");
  }

  static viewOf(base: unknown[], views: ViewContext): object {
    const overlay = new ArrayOverlay(base, views);
    // A proxy cannot hide the items of a frozen target, so a frozen array gets an empty one. Otherwise the target is
    // the real array, which error messages then show.
    const proxy = new Proxy(overlay.#isFrozen ? [] : base, overlay);
    overlay.#proxy = proxy;
    return proxy;
  }

  get(_target: unknown[], key: PropertyKey, receiver: unknown): unknown {
    if (key === "length") return this.#length;
    const index = indexOf(key);
    if (index !== undefined) {
      const item = this.#itemAt(index);
      return item === HOLE ? undefined : this.#views.view(item);
    }
    this.#rejectNamedField(key);
    const method = this.#isFrozen ? undefined : MOVING.get(key);
    const inherited: unknown = Reflect.get(this.#prototype, key, receiver);
    return method === undefined ? inherited : this.#wrapMovingMethod(method, inherited as Method);
  }

  set(_target: unknown[], key: PropertyKey, value: unknown, receiver: object): boolean {
    if (receiver !== this.#proxy) return this.#views.giveUp("an array as a prototype");
    if (this.#isFrozen) return false;
    const index = indexOf(key);
    if (index !== undefined) {
      this.#setItem(index, this.#views.keep(value));
      if (index >= this.#length) this.#length = index + 1;
    } else if (key === "length") {
      // For an invalid length, this throws the same error as the real array.
      const probe: unknown[] = [];
      probe.length = value as number;
      this.#truncate(probe.length);
    } else {
      this.#views.giveUp("a named field of an array");
    }
    return true;
  }

  has(_target: unknown[], key: PropertyKey): boolean {
    const index = indexOf(key);
    if (index !== undefined) return this.#itemAt(index) !== HOLE;
    if (key === "length") return true;
    this.#rejectNamedField(key);
    return Reflect.has(this.#prototype, key);
  }

  deleteProperty(_target: unknown[], key: PropertyKey): boolean {
    const index = indexOf(key);
    if (index === undefined) return key !== "length";
    if (this.#itemAt(index) === HOLE) return true;
    if (this.#isFrozen) return false;
    this.#setItem(index, HOLE);
    return true;
  }

  ownKeys(): (string | symbol)[] {
    const keys: (string | symbol)[] = [];
    for (let index = 0; index < this.#length; index++) if (this.#itemAt(index) !== HOLE) keys.push(`${index}`);
    keys.push("length");
    return keys;
  }

  getOwnPropertyDescriptor(_target: unknown[], key: PropertyKey): PropertyDescriptor | undefined {
    if (key === "length") return { value: this.#length, writable: true, enumerable: false, configurable: false };
    const index = indexOf(key);
    const item = index === undefined ? HOLE : this.#itemAt(index);
    if (item === HOLE) return undefined;
    return { value: this.#views.view(item), writable: !this.#isFrozen, enumerable: true, configurable: true };
  }

  defineProperty(target: unknown[], key: PropertyKey, field: PropertyDescriptor): boolean {
    const { value, writable, enumerable, configurable } = field;
    if (writable === true && enumerable === true && configurable === true) {
      return this.set(target, key, value, this.#proxy as object);
    }
    return this.#views.giveUp("an item with attributes");
  }

  getPrototypeOf(): object {
    return this.#prototype;
  }

  setPrototypeOf(_target: unknown[], prototype: object | null): boolean {
    return prototype === this.#prototype || this.#views.giveUp("an array gets another prototype");
  }

  isExtensible(): boolean {
    return !this.#isFrozen || this.#views.giveUp("a frozen array");
  }

  preventExtensions(): boolean {
    return this.#views.giveUp("an array is frozen");
  }

  #itemAt(index: number): unknown {
    if (this.#changed?.has(index) === true) return this.#changed.get(index);
    return index < this.#kept && index in this.#items ? this.#items[index] : HOLE;
  }

  #setItem(index: number, item: unknown): void {
    this.#changed ??= new Map();
    this.#changed.set(index, item);
  }

  #truncate(length: number): void {
    const changed = this.#changed ?? new Map<number, unknown>();
    if (this.#length - length > changed.size) {
      for (const index of changed.keys()) if (index >= length) changed.delete(index);
    } else {
      for (let index = length; index < this.#length; index++) changed.delete(index);
    }
    this.#kept = Math.min(this.#kept, length);
    this.#length = length;
  }

  /** Makes `#items` a copy with all changes in it. */
  #materialize(): unknown[] {
    if (this.#isCopy) this.#items.length = this.#kept;
    else this.#items = this.#items.slice(0, this.#kept);
    this.#isCopy = true;
    this.#items.length = this.#length;
    for (const [index, item] of this.#changed ?? []) {
      if (item === HOLE) delete this.#items[index];
      else this.#items[index] = item;
    }
    this.#changed = undefined;
    return this.#items;
  }

  #wrapMovingMethod(method: MovingMethod, inherited: Method): Method {
    const overlay = this;
    return function (this: unknown, ...args: unknown[]): unknown {
      if (this !== overlay.#proxy) return Reflect.apply(inherited, this, args);
      const items = overlay.#materialize();
      try {
        return method(items, args, overlay.#views, this);
      } finally {
        overlay.#length = items.length;
        overlay.#kept = items.length;
      }
    };
  }

  /** Gives up on an array with named fields, such as the result of `match`. */
  #rejectNamedField(key: PropertyKey): void {
    if (Object.hasOwn(this.#items, key)) this.#views.giveUp("a named field of an array");
  }
}

type Method = (this: unknown, ...args: unknown[]) => unknown;
/** @param items - the items as the overlay stores them @param array - the command's view */
type MovingMethod = (items: unknown[], args: unknown[], views: ViewContext, array: unknown) => unknown;

const MOVING: ReadonlyMap<PropertyKey, MovingMethod> = new Map<PropertyKey, MovingMethod>([
  ["shift", (items, _args, views) => views.view(items.shift())],
  ["unshift", (items, args, views) => items.unshift(...args.map((item) => views.keep(item)))],
  [
    "splice",
    (items, args, views) => {
      const given = args.map((item, at) => (at < 2 ? item : views.keep(item)));
      return (Reflect.apply(items.splice, items, given) as unknown[]).map((item) => views.view(item));
    },
  ],
  [
    "sort",
    (items, args, views, array) => {
      const sorted = items.map((item) => views.view(item));
      Reflect.apply(sorted.sort, sorted, args);
      for (let index = 0; index < items.length; index++) {
        if (index in sorted) items[index] = views.keep(sorted[index]);
        else delete items[index];
      }
      return array;
    },
  ],
  [
    "fill",
    (items, [item, ...places], views, array) => {
      Reflect.apply(items.fill, items, [views.keep(item), ...places]);
      return array;
    },
  ],
  [
    "reverse",
    (items, _args, _views, array) => {
      items.reverse();
      return array;
    },
  ],
  [
    "copyWithin",
    (items, args, _views, array) => {
      Reflect.apply(items.copyWithin, items, args);
      return array;
    },
  ],
]);

/** The index that this key stands for. Undefined for any other key. */
function indexOf(key: PropertyKey): number | undefined {
  if (typeof key !== "string") return undefined;
  const first = key.charCodeAt(0);
  if (!(first >= 0x30 && first <= 0x39)) return undefined;
  const index = Number(key) >>> 0;
  return index !== 0xffff_ffff && `${index}` === key ? index : undefined;
}
