import { inspect } from "node:util";
import { wrongCall } from "./errors.ts";

/**
 * Binds an object's methods so that applications can pass them around: `const { execute } = group`, or
 * `process.once("SIGTERM", network.close)`. An unbound method would fail to access its private fields.
 */
export function bindMethods(object: object): void {
  let prototype: object | null = Object.getPrototypeOf(object);
  while (prototype !== null && prototype !== Object.prototype) {
    for (const name of Object.getOwnPropertyNames(prototype)) {
      const value: unknown = Object.getOwnPropertyDescriptor(prototype, name)?.value;
      // The prototype of the subclass comes first, so its own methods win.
      if (name === "constructor" || typeof value !== "function" || Object.hasOwn(object, name)) continue;
      Object.defineProperty(object, name, { value: value.bind(object), configurable: true, writable: true });
    }
    prototype = Object.getPrototypeOf(prototype);
  }
}

/**
 * Makes the methods of `when` reject if they are awaited without being called. `await group.when.online` would
 * otherwise resolve immediately.
 */
export function requireCalls<Waits extends object>(waits: Waits): Waits {
  for (const [name, wait] of Object.entries(waits)) {
    const value = (_resolve: unknown, reject: (cause: unknown) => void): void =>
      reject(wrongCall(name, `this method was awaited without being called: write \`await ….when.${name}()\``));
    // biome-ignore lint/suspicious/noThenProperty: `await` looks for it
    Object.defineProperty(wait, "then", { value, configurable: true });
  }
  return waits;
}

/** Sets what `console.log` and `JSON.stringify` show of an object with private fields. */
export function showAs(object: object, facts: () => object): void {
  Object.defineProperty(object, inspect.custom, { value: facts, configurable: true });
  Object.defineProperty(object, "toJSON", { value: facts, configurable: true });
}
