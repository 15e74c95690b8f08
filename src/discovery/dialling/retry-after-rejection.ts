import { LinkRefused } from "../../transport/index.ts";

/**
 * A peer that cannot validate our tickets yet is dialled again at this pace, so that this node is admitted soon after
 * its key server is back.
 */
export const UNDECIDED_RETRY_MS = { firstMs: 250, maxMs: 2_000 };

/** Whether a dial was rejected with one of these codes, by either side. */
export function isRefusedWith(cause: unknown, ...codes: readonly number[]): boolean {
  return cause instanceof LinkRefused && codes.includes(cause.close.code);
}
