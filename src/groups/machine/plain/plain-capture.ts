import { LIMITS } from "../../../env/index.ts";
import { copyOf } from "./plain-copy.ts";
import { kindOf } from "./plain-kinds.ts";

/**
 * Copies a chunk of a snapshot, so that commands can continue while it is encoded. The copy has the same encoding. This
 * is several times faster than `copyOf`, because it does not track shared references, which a snapshot does not
 * preserve either.
 *
 * @throws TypeError if the codec would reject the chunk
 */
export function capture(value: unknown, depth = 0): unknown {
  if (isScalar(value)) return value;
  const kind = typeof value === "object" ? kindOf(value as object) : undefined;
  if (kind === undefined || depth >= LIMITS.valueDepthMax) throw new TypeError("the chunk is not plain data");
  switch (kind) {
    case "record":
      return captureFields({ ...(value as object) }, depth + 1);
    case "array":
      return captureItems((value as unknown[]).slice(), depth + 1);
    case "map":
      return captureMap(value as Map<unknown, unknown>, depth + 1);
    case "set":
      return new Set(captureItems([...(value as Set<unknown>)], depth + 1));
    default:
      return copyOf(value);
  }
}

function captureFields(copy: Record<string, unknown>, depth: number): object {
  for (const key in copy) {
    if (key === "__proto__") throw new TypeError("the chunk has a field named `__proto__`");
    const value = copy[key];
    if (!isScalar(value) && Object.hasOwn(copy, key)) copy[key] = capture(value, depth);
  }
  return copy;
}

function captureItems(copy: unknown[], depth: number): unknown[] {
  for (let at = 0; at < copy.length; at++) if (!isScalar(copy[at])) copy[at] = capture(copy[at], depth);
  return copy;
}

function captureMap(map: ReadonlyMap<unknown, unknown>, depth: number): object {
  const copy = new Map<unknown, unknown>();
  for (const [key, value] of map) copy.set(capture(key, depth), capture(value, depth));
  return copy;
}

function isScalar(value: unknown): boolean {
  return typeof value === "object" ? value === null : typeof value !== "function" && typeof value !== "symbol";
}
