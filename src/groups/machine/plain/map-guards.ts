type AnyMap = Map<unknown, unknown>;
type Method = (this: AnyMap, ...args: unknown[]) => unknown;
type HandOut = <T>(value: T) => T;

/** The members of a `Map` that give out none of its keys or values. */
const HARMLESS: readonly PropertyKey[] = ["constructor", "set", "has", "delete", "clear", "size", Symbol.toStringTag];
/** The last two exist only in newer versions of Node. */
const LOOKUPS: readonly PropertyKey[] = ["get", "getOrInsert", "getOrInsertComputed"];
const ITEM_ITERATORS: readonly PropertyKey[] = ["keys", "values"];
const ENTRY_ITERATORS: readonly PropertyKey[] = ["entries", Symbol.iterator];

const ITERATOR_PROTOTYPE: object = Object.getPrototypeOf(Object.getPrototypeOf([].values()));

/**
 * Reports each key and value that a `Map` gives out, before the caller gets it. The map's methods are shadowed by own
 * properties. There is no proxy, so `===` and `structuredClone` work as always.
 */
export class MapGuards {
  readonly #handOut: HandOut;
  readonly #guarded = new Set<AnyMap>();
  /** By prototype, because each realm has its own. */
  readonly #methods = new Map<object, ReadonlyMap<PropertyKey, Method>>();

  constructor(handOut: HandOut) {
    this.#handOut = handOut;
  }

  /** False for a map that is frozen or has its own properties, as those of Immer do. */
  canAdd(map: AnyMap): boolean {
    return this.#guarded.has(map) || (Object.isExtensible(map) && Reflect.ownKeys(map).length === 0);
  }

  /** @throws unless `canAdd`, and if the map has a method that is not known here */
  add(map: AnyMap): void {
    if (this.#guarded.has(map)) return;
    if (!this.canAdd(map)) throw new TypeError("a large Map is frozen, or has its own properties");
    const methods = this.#methodsOf(Object.getPrototypeOf(map));
    for (const [name, value] of methods)
      Object.defineProperty(map, name, { value, configurable: true, writable: true });
    this.#guarded.add(map);
  }

  clear(): void {
    for (const map of this.#guarded) {
      // In reverse order, so that V8 restores the object's original shape.
      for (const name of [...this.#methodsOf(Object.getPrototypeOf(map)).keys()].reverse())
        Reflect.deleteProperty(map, name);
    }
    this.#guarded.clear();
    this.#methods.clear();
  }

  #methodsOf(prototype: object): ReadonlyMap<PropertyKey, Method> {
    const known = this.#methods.get(prototype);
    if (known !== undefined) return known;
    const names = Reflect.ownKeys(prototype).filter((name) => !HARMLESS.includes(name));
    const methods = new Map(names.map((name) => [name, guarded(name, Reflect.get(prototype, name), this.#handOut)]));
    this.#methods.set(prototype, methods);
    return methods;
  }
}

function guarded(name: PropertyKey, original: Method, handOut: HandOut): Method {
  if (LOOKUPS.includes(name))
    return function (...args) {
      return handOut(original.apply(this, args));
    };
  if (name === "forEach")
    return function (visit, self) {
      if (typeof visit !== "function") return original.call(this, visit);
      return original.call(this, (value: unknown, key: unknown) =>
        visit.call(self, handOut(value), handOut(key), this),
      );
    };
  const isEntries = ENTRY_ITERATORS.includes(name);
  if (!isEntries && !ITEM_ITERATORS.includes(name)) throw new TypeError(`a Map has the unknown method ${String(name)}`);
  const onItem = isEntries ? (entry: unknown) => (entry as unknown[]).forEach(handOut) : handOut;
  return function () {
    return reporting(original.call(this) as Iterator<unknown>, onItem);
  };
}

/** Like a `Map`'s own iterator, and unlike a generator, it has no `return`, so it can continue after a `break`. */
function reporting(source: Iterator<unknown>, onItem: (item: unknown) => unknown): Iterator<unknown> {
  const next = (): IteratorResult<unknown> => {
    const step = source.next();
    if (step.done !== true) onItem(step.value);
    return step;
  };
  return Object.create(ITERATOR_PROTOTYPE, { next: { value: next }, [Symbol.toStringTag]: { value: "Map Iterator" } });
}
