import { Delta } from "./delta.ts";
import type { ViewContext } from "./overlay.ts";

/** A copy-on-write view of a record in the state, for a trial run. */
export class RecordOverlay implements ProxyHandler<object> {
  readonly #base: object;
  readonly #views: ViewContext;
  readonly #isFixed: boolean;
  #proxy: unknown;
  /** The changes. Undefined for a record that is only read, as most are. */
  #delta: Delta<PropertyKey> | undefined;

  private constructor(base: object, views: ViewContext) {
    this.#base = base;
    this.#views = views;
    this.#isFixed = !Object.isExtensible(base);
  }

  static viewOf(base: object, views: ViewContext): object {
    const overlay = new RecordOverlay(base, views);
    // A proxy cannot hide the fields of a frozen target, so a frozen record gets an empty one. Otherwise the target is
    // the real record, which error messages then show.
    const proxy = new Proxy(overlay.#isFixed ? {} : base, overlay);
    overlay.#proxy = proxy;
    return proxy;
  }

  get(_target: object, key: PropertyKey, receiver: unknown): unknown {
    const field = this.#fieldOf(key);
    if (field !== undefined) return this.#views.view(field.value);
    const prototype = this.getPrototypeOf();
    return prototype === null ? undefined : Reflect.get(prototype, key, receiver);
  }

  set(_target: object, key: PropertyKey, value: unknown, receiver: object): boolean {
    const field = this.#fieldOf(key);
    if (field === undefined && key === "__proto__" && this.getPrototypeOf() !== null) {
      return this.#views.giveUp("a record gets another prototype");
    }
    if (field !== undefined && field.writable !== true) return false;
    if (receiver !== this.#proxy) {
      // The receiver is an object that has this one as its prototype.
      return Reflect.defineProperty(receiver, key, { value, writable: true, enumerable: true, configurable: true });
    }
    if (field === undefined && this.#isFixed) return false;
    this.#delta ??= new Delta();
    this.#delta.set(key, this.#views.keep(value), this.#baseField(key) !== undefined);
    return true;
  }

  has(_target: object, key: PropertyKey): boolean {
    if (this.#fieldOf(key) !== undefined) return true;
    const prototype = this.getPrototypeOf();
    return prototype !== null && Reflect.has(prototype, key);
  }

  deleteProperty(_target: object, key: PropertyKey): boolean {
    const field = this.#baseField(key);
    if (field?.configurable === false) return false;
    this.#delta ??= new Delta();
    this.#delta.delete(key, field !== undefined);
    return true;
  }

  ownKeys(): (string | symbol)[] {
    const delta = this.#delta;
    const keys = Reflect.ownKeys(this.#base);
    // The proxy checks each key, which takes much longer than listing them.
    this.#views.count(keys.length);
    if (delta === undefined) return keys;
    // Integer keys come first, in ascending order. Adding the keys to an object sorts them that way.
    const order: Record<PropertyKey, true> = Object.create(null);
    for (const key of keys) if (!delta.removed.has(key)) order[key] = true;
    for (const key of delta.added) order[key] = true;
    return Reflect.ownKeys(order);
  }

  getOwnPropertyDescriptor(_target: object, key: PropertyKey): PropertyDescriptor | undefined {
    const field = this.#fieldOf(key);
    return (
      field && { ...field, value: this.#views.view(field.value), configurable: field.configurable || this.#isFixed }
    );
  }

  defineProperty(target: object, key: PropertyKey, field: PropertyDescriptor): boolean {
    const { value, writable, enumerable, configurable } = field;
    if (writable === true && enumerable === true && configurable === true) {
      return this.set(target, key, value, this.#proxy as object);
    }
    return this.#views.giveUp("a field with attributes");
  }

  getPrototypeOf(): object | null {
    return Object.getPrototypeOf(this.#base);
  }

  setPrototypeOf(_target: object, prototype: object | null): boolean {
    return prototype === this.getPrototypeOf() || this.#views.giveUp("an object gets another prototype");
  }

  isExtensible(): boolean {
    return !this.#isFixed || this.#views.giveUp("a frozen object");
  }

  preventExtensions(): boolean {
    return this.#views.giveUp("an object is frozen");
  }

  /** The field with its current value, as the overlay stores it. */
  #fieldOf(key: PropertyKey): PropertyDescriptor | undefined {
    const field = this.#baseField(key);
    if (this.#delta?.values.has(key) !== true) return field;
    const value = this.#delta.values.get(key);
    return field === undefined ? { value, writable: true, enumerable: true, configurable: true } : { ...field, value };
  }

  /** The field of the base. Undefined if it has none, or if that was deleted. */
  #baseField(key: PropertyKey): PropertyDescriptor | undefined {
    if (this.#delta?.removed.has(key) === true) return undefined;
    const field = Reflect.getOwnPropertyDescriptor(this.#base, key);
    if (field !== undefined && !("value" in field)) return this.#views.giveUp("a field with a getter");
    return field;
  }
}
