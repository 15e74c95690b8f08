import { type Deadline, type Handle, limitWait, type MosaikError, onceAborted } from "../env/index.ts";
import { checkOptions, WAIT_MS } from "./checks.ts";
import type { ClientEnv } from "./waits.ts";

/** @param stop - called once, with a signal that aborts with the `signal` or `timeoutMs` of any `close` call */
export function handleOf(
  env: ClientEnv,
  closed: Promise<MosaikError | undefined>,
  stop: (signal: AbortSignal) => unknown,
): Handle {
  let controller: AbortController | undefined;
  const close = async (options: Deadline = {}): Promise<void> => {
    checkOptions(options, { signal: true, timeoutMs: WAIT_MS });
    if (!controller) {
      controller = new AbortController();
      stop(controller.signal);
    }
    await limitWait(env, { method: "close" }, options, (signal) =>
      closed.finally(onceAborted(signal, () => controller?.abort())),
    );
  };
  return { closed, close, [Symbol.asyncDispose]: close };
}
