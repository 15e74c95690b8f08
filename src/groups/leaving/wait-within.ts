import { type ConditionWaits, type Scope, withAnySignal } from "../../env/index.ts";

/** Waits for a condition. @returns undefined after `timeoutMs` @throws the reason of `signal`; the error that stopped the member */
export async function waitWithin<T>(
  { scope, conditions }: { readonly scope: Scope; readonly conditions: ConditionWaits },
  timeoutMs: number,
  signal: AbortSignal | undefined,
  probe: () => T | undefined,
): Promise<T | undefined> {
  const timeout = new AbortController();
  const timer = scope.after(timeoutMs, () => timeout.abort());
  try {
    return await withAnySignal([signal, timeout.signal], (either) => conditions.until(probe, either));
  } catch (error) {
    if (timeout.signal.aborted && signal?.aborted !== true) return undefined;
    throw error;
  } finally {
    timer.cancel();
  }
}
