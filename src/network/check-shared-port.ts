import type { Logger, MosaikError } from "../env/index.ts";

/** A worker that is just starting or closing may fail one check. */
const FAILURES_MAX = 3;

/**
 * Returns a listener for failed attempts to listen on the workers' shared address. It warns once, unless a node of this
 * network answers there.
 *
 * @param dial - connects to the shared address
 */
export function checkSharedPort(dial: () => Promise<unknown>, logger: Logger): (error: MosaikError) => void {
  let failures = 0;
  let shouldDial = true;
  return (error) => {
    if (!shouldDial) return;
    shouldDial = false;
    dial().catch(() => {
      shouldDial = ++failures < FAILURES_MAX;
      if (shouldDial) return;
      const effect = "other hosts and the CLI cannot reach the workers there. Free the port, or change `listen`";
      logger.warn({}, `no worker answers at \`listen\`, so ${effect}: ${error.message}`);
    });
  };
}
