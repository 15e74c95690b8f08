import type { ViewContext } from "./overlay.ts";

/** Marks a missing item. */
const HOLE = Symbol("hole");
/** How many items are copied in the time of one step. */
const ITEMS_PER_STEP = 8;

/**
 * A copy-on-write view of an array in the state, for a trial run.
 *
 * Array methods work on a proxy, because the language defines them in terms of reads and writes. Methods that move
 * many items would be slow that way, so they work on a copy. `shift` needs none, because it only moves the start.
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
  /** How many items were shifted off the real array. An item's place is its index plus this. */
  #start = 0;
  /** Items before this place are in `#items`, unless they have changed. */
  #kept: number;
  #length: number;
  /** Changed items by place. Undefined for an array that is only read, as most are. */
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
      return this.#views.view(item === HOLE ? undefined : item);
    }
    this.#rejectNamedField(key);
    const method = this.#isFrozen ? undefined : MOVING.get(key);
    const inherited: unknown = Reflect.get(this.#prototype, key, receiver);
    return method === undefined ? inherited : this.#wrapMovingMethod(key, method, inherited as Method);
  }

  set(_target: unknown[], key: PropertyKey, value: unknown, receiver: object): boolean {
    if (receiver !== this.#proxy) return this.#views.giveUp("an array as a prototype");
    if (this.#isFrozen) return false;
    const index = indexOf(key);
    if (index !== undefined) {
      this.#setItem(index, this.#views.keep(value));
      if (index >= this.#length) this.#length = index + 1;
    } else if (key === "length") {
      const length = +(value as number);
      if (length >>> 0 !== length) throw new RangeError("Invalid array length");
      this.#truncate(length >>> 0);
    } else {
      this.#views.giveUp("a named field of an array");
    }
    return true;
  }

  has(_target: unknown[], key: PropertyKey): boolean {
    const index = indexOf(key);
    if (index !== undefined) {
      if (this.#itemAt(index) !== HOLE) return true;
      // Methods read an item next, which counts, but they skip a hole.
      this.#views.count(1);
      return false;
    }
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

  ownKeys(target: unknown[]): (string | symbol)[] {
    // This visits holes too, and the proxy lists the keys of the real array, even if the command has emptied it.
    this.#views.countCopy(Math.max(this.#length, target.length));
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
    const place = this.#start + index;
    if (this.#changed?.has(place) === true) return this.#changed.get(place);
    return place < this.#kept && place in this.#items ? this.#items[place] : HOLE;
  }

  #setItem(index: number, item: unknown): void {
    this.#changed ??= new Map();
    this.#changed.set(this.#start + index, item);
  }

  #truncate(length: number): void {
    const changed = this.#changed ?? new Map<number, unknown>();
    const end = this.#start + length;
    if (this.#length - length > changed.size) {
      for (const place of changed.keys()) if (place >= end) changed.delete(place);
    } else {
      for (let index = length; index < this.#length; index++) changed.delete(this.#start + index);
    }
    this.#kept = Math.min(this.#kept, end);
    this.#length = length;
  }

  #shift(): unknown {
    if (this.#length === 0) return undefined;
    const item = this.#itemAt(0);
    this.#changed?.delete(this.#start);
    this.#start++;
    this.#length--;
    return this.#views.view(item === HOLE ? undefined : item);
  }

  /** Makes `#items` a copy with all changes in it. */
  #materialize(): unknown[] {
    if (this.#isCopy) this.#items.length = this.#kept;
    else {
      this.#views.countCopy(Math.floor(this.#length / ITEMS_PER_STEP));
      this.#items = this.#items.slice(this.#start, this.#kept);
    }
    this.#isCopy = true;
    this.#items.length = this.#length;
    for (const [place, item] of this.#changed ?? []) {
      if (item === HOLE) delete this.#items[place - this.#start];
      else this.#items[place - this.#start] = item;
    }
    this.#start = 0;
    this.#changed = undefined;
    return this.#items;
  }

  #wrapMovingMethod(key: PropertyKey, method: MovingMethod, inherited: Method): Method {
    const overlay = this;
    return function (this: unknown, ...args: unknown[]): unknown {
      if (this !== overlay.#proxy) return Reflect.apply(inherited, this, args);
      if (!overlay.#isCopy) {
        if (key === "shift") return overlay.#shift();
        const touched = touchedBy(key, args, overlay.#length);
        if (touched * ITEMS_PER_STEP < overlay.#length) {
          overlay.#views.count(touched);
          return Reflect.apply(inherited, this, args);
        }
      }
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
/**
 * @param items - the items as the overlay stores them
 * @param array - the command's view
 */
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

/** How many items of an array a moving method overwrites or removes, at most. */
function touchedBy(method: PropertyKey, args: readonly unknown[], length: number): number {
  /** An argument that is a position, which counts from the end if it is negative. */
  const indexAt = (at: number, byDefault: number): number => {
    const given = args[at] === undefined ? byDefault : args[at];
    if (typeof given !== "number") return Number.NaN;
    const index = Math.trunc(given);
    return index < 0 ? Math.max(length + index, 0) : Math.min(index, length);
  };
  let touched = length;
  if (method === "splice") {
    const inserted = args.length - 2;
    touched = inserted >= 0 && args[1] === inserted ? inserted : length - indexAt(0, 0);
  } else if (method === "fill") touched = indexAt(2, length) - indexAt(1, 0);
  else if (method === "copyWithin") touched = Math.min(indexAt(2, length) - indexAt(1, 0), length - indexAt(0, 0));
  return Number.isNaN(touched) ? length : Math.max(touched, 0);
}

/** The index that this key stands for. Undefined for any other key. */
function indexOf(key: PropertyKey): number | undefined {
  if (typeof key !== "string") return undefined;
  const first = key.charCodeAt(0);
  if (!(first >= 0x30 && first <= 0x39)) return undefined;
  const index = Number(key) >>> 0;
  return index !== 0xffff_ffff && `${index}` === key ? index : undefined;
}
