import type { Output } from "./text/output.ts";

/** Short work shows no progress. */
const EVERY_MS = 500;
const MIB = 1_024 * 1_024;

/** Passes `pieces` on, and shows on a terminal how many bytes have passed. */
export async function* withProgress<T>(
  output: Pick<Output, "progress">,
  doing: string,
  pieces: AsyncGenerator<Uint8Array, T, void>,
): AsyncGenerator<Uint8Array, T, void> {
  let bytes = 0;
  const timer = setInterval(() => output.progress(`${doing}: ${(bytes / MIB).toFixed(1)} MiB`), EVERY_MS).unref();
  try {
    for (;;) {
      const next = await pieces.next();
      if (next.done === true) return next.value;
      bytes += next.value.length;
      yield next.value;
    }
  } finally {
    clearInterval(timer);
    output.progress("");
    await pieces.return(undefined as T);
  }
}
