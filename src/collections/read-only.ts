import { wrongCall } from "../env/index.ts";
import type { Written } from "./options.ts";

/** The read-only part of a collection's interface. For locks, that is only `holders`. */
export type ReadsOf<Collection> = {
  readonly [M in keyof Collection as M extends OtherWrite
    ? never
    : Collection[M] extends Write
      ? never
      : M]: Collection[M];
};

// biome-ignore lint/suspicious/noExplicitAny: matches methods of any parameters
type Write = (...input: any) => Written<any>;
/** The methods of locks and queues that write, but do not return `Written`. */
type OtherWrite = "acquire" | "tryAcquire" | "run" | "clear" | "work" | "schedule" | "follow" | "getOrCompute";

/** The names that a read-only view blocks. `Members` ties them to the interface that they were checked against. */
export interface WriteMethods<Members> {
  readonly names: readonly string[];
  readonly "~members"?: (member: Members) => Members;
}

/**
 * Compiles only if `methods` has all the members that `ReadsOf` removes. `C` must not be generic, or the compiler
 * cannot tell which those are.
 */
export function writeMethods<C>(methods: Record<Exclude<keyof C, keyof ReadsOf<C>>, unknown>): WriteMethods<keyof C> {
  return { names: Object.keys(methods) };
}

/** The same collection without its writes. */
export function readsOf<C extends object>(collection: C, writes: readonly string[]): ReadsOf<C> {
  return new Proxy(collection, {
    get(target, name) {
      if (typeof name === "string" && writes.includes(name) && name in target) {
        return () => {
          throw wrongCall(name, "the collection was opened with `readOnly`");
        };
      }
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
  }) as ReadsOf<C>;
}
