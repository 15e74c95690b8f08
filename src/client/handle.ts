import { type Handle, type MosaikError, onceAborted, type Wait } from "../env/index.ts";
import { checkOptions } from "./checks.ts";

/** @param stop - called once, with a signal that aborts if that of any `close` call does */
export function handleOf(closed: Promise<MosaikError | undefined>, stop: (signal: AbortSignal) => unknown): Handle {
  let controller: AbortController | undefined;
  const close = async (options: Wait = {}): Promise<void> => {
    const { signal } = checkOptions(options, { signal: true });
    if (!controller) {
      controller = new AbortController();
      stop(controller.signal);
    }
    const stopListening = onceAborted(signal, () => controller?.abort());
    await closed;
    stopListening();
  };
  return { closed, close, [Symbol.asyncDispose]: close };
}
