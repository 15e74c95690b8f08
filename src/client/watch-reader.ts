import type { HttpResponse } from "./gateways.ts";
import { errorOf } from "./protocol.ts";
import { type ClientEnv, within } from "./waits.ts";

/** A gateway sends an empty line every two seconds. */
export const SILENCE_MS = 6_000;
/** A watch logs after this many silences with no keep-alive in between. */
const SILENCES_MAX = 3;
/**
 * A watch throws after this many consecutive responses end at a value that the gateway cannot decode. Another gateway
 * may have a newer codec.
 */
const ERRORS_MAX = 8;

/** Reads the responses of one watch, and reports trouble that reconnecting does not cure. */
export class WatchReader {
  readonly #env: ClientEnv;
  readonly #name: string;
  readonly #signal: AbortSignal;
  #silences = 0;
  #errors = 0;

  constructor(env: ClientEnv, name: string, signal: AbortSignal) {
    this.#env = env;
    this.#name = name;
    this.#signal = signal;
  }

  /** The promise's result, or an empty object after a silence or an abort. */
  async unlessSilent<T>(promise: Promise<T>): Promise<Partial<T>> {
    const found = await within(this.#env, SILENCE_MS, this.#signal, promise);
    if (!found && !this.#signal.aborted && ++this.#silences === SILENCES_MAX)
      this.#env.warn?.(`the watch of ${this.#name} gets no data: a proxy may be buffering it`);
    return found ?? {};
  }

  /** Yields the complete lines that are not empty, until the response ends, breaks or stalls. */
  async *linesOf({ body }: HttpResponse): AsyncGenerator<string> {
    const reader = body?.getReader();
    const decoder = new TextDecoder();
    let rest: string | undefined;
    while (reader) {
      const { value } = await this.unlessSilent(reader.read().catch(() => ({ value: undefined })));
      if (!value) break;
      // A proxy that buffers passes no single byte, except perhaps the first.
      if (value.length === 1 && rest === "") this.#silences = 0;
      const lines = decoder.decode(value, { stream: true }).split("\n");
      lines[0] = (rest ?? "") + lines[0];
      rest = lines.pop();
      yield* lines.filter(Boolean);
    }
    // An error follows a `!`, and has no line break.
    const failure = rest?.match(/^!(.*"}})$/)?.[1];
    if (!failure) this.#errors = 0;
    else if (++this.#errors === ERRORS_MAX) throw errorOf(JSON.parse(failure).error);
  }
}
