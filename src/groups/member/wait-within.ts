import { type ConditionWaits, type Scope, tryWithin } from "../../env/index.ts";

/**
 * Waits for a condition.
 *
 * @returns undefined after `timeoutMs`
 * @throws the reason of `signal`; the error that stopped the member
 */
export function waitWithin<T>(
  { scope, conditions }: { readonly scope: Scope; readonly conditions: ConditionWaits },
  timeoutMs: number,
  signal: AbortSignal | undefined,
  probe: () => T | undefined,
): Promise<T | undefined> {
  return tryWithin(scope, { timeoutMs, signal }, (either) => conditions.until(probe, either));
}
