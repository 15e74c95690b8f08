import { whenAborted } from "../../env/index.ts";
import type { ReadRequests, ReadWaiter } from "../calls/read-requests.ts";

/**
 * Waits as a strong read does, until the local replica has every acknowledged write. The caller must make sure that the
 * read is sent.
 *
 * @returns false if no leader confirmed that in time, or `signal` aborted
 */
export function waitUntilCurrent(
  reads: Pick<ReadRequests, "add" | "remove">,
  deadlineUs: number,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  let endListening = (): void => {};
  return new Promise<void>((onReady, onFailed) => {
    const waiter: ReadWaiter = { deadlineUs, defaultUs: undefined, onReady, onFailed };
    reads.add(waiter);
    endListening = whenAborted(signal, (reason) => {
      if (reads.remove(waiter)) onFailed(reason);
    });
  })
    .then(
      () => true,
      () => false,
    )
    .finally(() => endListening());
}
