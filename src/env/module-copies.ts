/**
 * Lets the copies of mosaik in one process work together. Next.js evaluates a module once for each bundle and after
 * each hot reload, so a node, a definition and a gateway may each come from a different copy. Only copies of the same
 * release share internals, because their shape can change.
 */
import { VERSION } from "./version.ts";

function symbolOf(name: string): symbol {
  return Symbol.for(`mosaik@${VERSION}.${name}`);
}

/** Returns the value that the first copy has registered under `name`. */
export function shareAcrossCopies<T extends object>(name: string, value: T): T {
  const key = symbolOf(name);
  if (!(key in globalThis)) Object.defineProperty(globalThis, key, { value, configurable: true });
  return Reflect.get(globalThis, key) as T;
}

/**
 * Makes `instanceof` accept instances of the same class from another copy. The name is explicit because bundlers rename
 * classes.
 */
export function recognizeAcrossCopies(name: string, Class: { readonly prototype: object }): void {
  const brand = symbolOf(name);
  Object.defineProperty(Class.prototype, brand, { value: true });
  Object.defineProperty(Class, Symbol.hasInstance, {
    value(this: object, value: Readonly<Record<symbol, unknown>> | undefined): boolean {
      // A subclass inherits this method, but has no separate brand.
      return this === Class ? value?.[brand] === true : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}
