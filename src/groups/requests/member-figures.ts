import { MosaikError } from "../../env/index.ts";
import { Durations } from "../../metrics/index.ts";

/** What a member measures, for the metrics of its group. */
export class MemberFigures {
  /** Calls of this node, from `execute` to their result. */
  readonly calls: Durations;
  /** Turns in which the machine applied commands. */
  readonly turns: Durations;
  /**
   * Calls that failed, by the code of their error. The usual ones are there from the start, since Prometheus sees no
   * growth in a counter that begins with 1.
   */
  readonly failed = new Map<string, number>([
    ["group-offline", 0],
    ["outcome-unknown", 0],
  ]);
  readonly #nowUs: () => number;
  /** When the calls began whose commands were applied in this turn. The rest of the array is of earlier turns. */
  readonly #begunUs: number[] = [];
  #appliedCount = 0;

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
    this.calls = new Durations(nowUs);
    this.turns = new Durations(nowUs);
  }

  onApplied(beginUs: number): void {
    this.#begunUs[this.#appliedCount++] = beginUs;
  }

  onFailed(cause: unknown): void {
    const code = MosaikError.is(cause) ? cause.code : "aborted";
    this.failed.set(code, (this.failed.get(code) ?? 0) + 1);
  }

  /** Called after each turn of the machine. The clock is read once for all its calls, since that costs more than the rest. */
  endTurn(): void {
    if (this.#appliedCount === 0) return;
    const nowUs = this.#nowUs();
    for (let at = 0; at < this.#appliedCount; at++) this.calls.add(nowUs - (this.#begunUs[at] as number));
    this.#appliedCount = 0;
  }
}
