import { inspect } from "node:util";
import type { Access } from "../member/access-types.ts";

const SHOWN_MAX = 10;

/**
 * Sets what `console.log` shows of a collection, which would otherwise look empty. Unlike `showAs`, it leaves
 * `JSON.stringify` alone, so that the values do not reach a structured log.
 */
export function showContents(view: object, access: Access, facts: () => object): void {
  if (access.isDraft === true) return;
  const value = (): object => {
    try {
      return facts();
    } catch (error) {
      // Printing must not throw, for example before the member is online.
      return { unreadable: (error as Error | undefined)?.message };
    }
  };
  Object.defineProperty(view, inspect.custom, { value, configurable: true });
}

/** The first few items. It does not visit the others. */
export function firstOf<T>(items: Iterable<T>): T[] {
  const first: T[] = [];
  for (const item of items) if (first.push(item) === SHOWN_MAX) break;
  return first;
}
