// A client does not know a collection's kind, so a `WriteTarget` has a key only for a write that a map has too. A read
// tells the other kinds apart.
import { overlaps, type WriteTarget } from "./key-order.ts";

/**
 * Like `overlaps`, but it also knows the keys of sets, queues and priority queues.
 *
 * @param read - the method that reads the key
 */
export function overlapsFor(read: string): typeof overlaps {
  return (target, name, key) => overlaps([target[0], target[1] ?? keyOf(target, read)], name, key);
}

/** @returns undefined if the write can change any key, and null if the gateway generates it */
export function keyOf([, , method, input = []]: WriteTarget, read: string): unknown {
  const [first, options] = input;
  // Sets and queues both have `add`, but only a set has `has`.
  if (method === "add") return read === "has" ? comparable(first) : (Object(options).id ?? null);
  if (method === "set") return comparable(Object(first).key);
  return method === "update" || method === "cancel" || method === "retry" ? comparable(first) : undefined;
}

function comparable(key: unknown): unknown {
  return typeof key === "object" ? undefined : key;
}
