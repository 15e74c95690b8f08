/** The operations of a client on a register or on a list. */
export type OperationName = "read" | "write" | "cas" | "append";
/**
 * `ok`: the operation took effect, and `output` is its result. `fail`: it certainly had no effect. `unknown`: it may take effect at any time after
 * the call.
 */
export type OperationOutcome = "ok" | "fail" | "unknown";

/**
 * An operation as its client saw it. Times are integers of one clock, in any unit.
 *
 * - Register keys take `read`, `write` and `cas`. The input of `cas` is `{ expected, new }`, its output is a boolean. An absent key is null.
 * - List keys take `append` of elements that are unique in the run, and `read`, whose output is the whole list.
 */
export interface Operation {
  readonly client: number;
  readonly op: OperationName;
  readonly key: string;
  readonly input: unknown;
  readonly output: unknown;
  readonly call: number;
  /** Null if the operation never returned. */
  readonly return: number | null;
  readonly outcome: OperationOutcome;
}

/** Ends an operation that was begun. */
export interface OperationEnd {
  ok(output: unknown): void;
  fail(): void;
  unknown(): void;
}

/**
 * Records the calls and returns of operations. While time stands still, each stamp is one above the last, so that events keep the order in which one
 * process saw them.
 */
export class History {
  readonly #nowUs: () => number;
  readonly #ended: Operation[] = [];
  readonly #open = new Set<Operation>();
  #lastStamp = -1;

  /** @param nowUs - virtual time */
  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  begin(client: number, op: OperationName, key: string, input: unknown = null): OperationEnd {
    const call = this.#stamp();
    const open: Operation = { client, op, key, input, output: null, call, return: null, outcome: "unknown" };
    this.#open.add(open);
    const end = (outcome: OperationOutcome, output: unknown): void => {
      if (!this.#open.delete(open)) return;
      this.#ended.push({ ...open, output, outcome, return: outcome === "unknown" ? null : this.#stamp() });
    };
    return { ok: (output) => end("ok", output), fail: () => end("fail", null), unknown: () => end("unknown", null) };
  }

  /** All operations until now, by time of call. Operations under way are `unknown`. */
  operations(): readonly Operation[] {
    return [...this.#ended, ...this.#open].sort((a, b) => a.call - b.call);
  }

  count(outcome: OperationOutcome): number {
    const ended = this.#ended.filter((operation) => operation.outcome === outcome).length;
    return outcome === "unknown" ? ended + this.#open.size : ended;
  }

  #stamp(): number {
    this.#lastStamp = Math.max(this.#nowUs(), this.#lastStamp + 1);
    return this.#lastStamp;
  }
}
