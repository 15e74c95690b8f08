import { checkFields, type Subscription, type Wait } from "../env/index.ts";
import { LiveReader, liveTextOf, liveValueOf, type Positioned } from "../groups/index.ts";
import type { LocalLog, MachineCopy } from "./machine-copy.ts";

/** The live queries of a `localMachine`. Each runs after every call that can change the state, without a timer. */
export class LocalSubscriptions {
  readonly #log: LocalLog;
  readonly #copy: MachineCopy;
  /** Each reader, and its encoded query. */
  readonly #readers = new Map<LiveReader, string>();

  constructor(log: LocalLog, copy: MachineCopy) {
    this.#log = log;
    this.#copy = copy;
  }

  subscribe(query: unknown, options: Wait): Subscription<Positioned<unknown>> {
    checkFields(options, "options", ["signal"]);
    const text = liveTextOf(query, "query");
    if (options.signal?.aborted === true) return new LiveReader(options.signal, () => {}).subscription;
    const reader: LiveReader = new LiveReader(options.signal, () => this.#readers.delete(reader));
    this.#readers.set(reader, text);
    this.#refresh(reader, text);
    return reader.subscription;
  }

  /** Runs the change, and then the queries, even if it throws. */
  after<T>(change: () => T): T {
    try {
      return change();
    } finally {
      for (const [reader, text] of this.#readers) this.#refresh(reader, text);
    }
  }

  #refresh(reader: LiveReader, text: string): void {
    try {
      const result = liveTextOf(this.#copy.peek(liveValueOf(text)), "result");
      reader.offer({ position: this.#log.position, result });
    } catch (reason) {
      reader.fail(reason);
    }
  }
}
