import type { Random } from "../../env/index.ts";
import { LinkRefused } from "../../transport/index.ts";

/**
 * The time before the next attempt. It doubles from `firstMs` to `maxMs` with each failure. Up to half of it is taken off at random, so that peers
 * that failed together do not try again together.
 *
 * @param failures - the number of failures in a row, from 1
 */
export function backoffMs(
  random: Random,
  failures: number,
  bounds: { readonly firstMs: number; readonly maxMs: number },
): number {
  const fullMs = Math.min(bounds.maxMs, bounds.firstMs * 2 ** Math.min(20, Math.max(0, failures - 1)));
  const halfMs = Math.ceil(fullMs / 2);
  return halfMs + random.below(halfMs + 1);
}

/** A random time from half of `baseMs` to one and a half times as long. */
export function jitterMs(random: Random, baseMs: number): number {
  return Math.ceil(baseMs / 2) + random.below(Math.max(1, baseMs));
}

/** A peer that cannot judge our tickets yet is dialled again at this pace, so that this node is in soon after its key server is back. */
export const UNDECIDED_RETRY_MS = { firstMs: 250, maxMs: 2_000 };

/** Whether a dial was refused with one of these codes, by either side. */
export function isRefusedWith(cause: unknown, ...codes: readonly number[]): boolean {
  return cause instanceof LinkRefused && codes.includes(cause.close.code);
}
