import type { Deadline, Handle, MosaikError } from "../env/index.ts";
import { checkOptions } from "./checks.ts";
import { type ClientEnv, endsWithin } from "./waits.ts";

/** @param stop - called once, with a signal that aborts with the `signal` or `timeoutMs` of any `close` call */
export function handleOf(
  env: ClientEnv,
  closed: Promise<MosaikError | undefined>,
  stop: (signal: AbortSignal) => unknown,
): Handle {
  let controller: AbortController | undefined;
  const close = async (options: Deadline = {}): Promise<void> => {
    const { signal, timeoutMs = Infinity } = checkOptions(options, { signal: true, timeoutMs: [-Infinity, Infinity] });
    if (!controller) {
      controller = new AbortController();
      stop(controller.signal);
    }
    const hasClosed = await endsWithin(env, timeoutMs, signal, closed);
    if (!hasClosed) controller.abort();
    await closed;
  };
  return { closed, close, [Symbol.asyncDispose]: close };
}
