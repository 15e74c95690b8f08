import { MosaikError } from "../../env/index.ts";
import { DurationHistogram } from "../../metrics/index.ts";
import type { StartCall } from "../driver/group-monitor.ts";
import { CallOutcomes } from "./call-outcomes.ts";

/** A member's measurements, for the metrics of its group. */
export class MemberStats {
  /** The application's calls, as their callers see them. The other fields count single commands. */
  readonly outcomes: CallOutcomes;
  /** Calls of this node, from `execute` to their result. */
  readonly calls: DurationHistogram;
  /** Event-loop ticks in which the state machine applied commands. */
  readonly turns: DurationHistogram;
  /**
   * Failed calls by error code. The common codes start at 0, because Prometheus sees no increase in a counter that
   * starts at 1.
   */
  readonly failed = new Map<string, number>([
    ["group-offline", 0],
    ["outcome-unknown", 0],
  ]);
  /**
   * Defined only while the simulator records a timeline. Unlike a tracing channel, it does not change how calls are
   * sent.
   */
  readonly startCall: StartCall | undefined;
  /** When this member last served a backup that its client then stored, by the wall clock. */
  lastBackupMs: number | undefined;
  /** The last such time at which a different service wrote to the same series. */
  backupConflictMs: number | undefined;
  /** The interval that `mosaik backup --every` last reported to this member. */
  backupIntervalMs: number | undefined;
  /** When a continuous backup first reached this process, by the wall clock. */
  backupsStartedMs: number | undefined;
  readonly #nowUs: () => number;
  /**
   * The start times of the calls that were applied in this tick. The rest of the array is left over from earlier ticks.
   */
  readonly #begunUs: number[] = [];
  #appliedCount = 0;
  /** How many of those count in `outcomes`, and when the first one started. */
  #succeededCount = 0;
  #firstBeginUs = 0;

  constructor(nowUs: () => number, startCall?: StartCall) {
    this.startCall = startCall;
    this.#nowUs = nowUs;
    this.outcomes = new CallOutcomes(nowUs);
    this.calls = new DurationHistogram(nowUs);
    this.turns = new DurationHistogram(nowUs);
  }

  onApplied(beginUs: number): void {
    this.#begunUs[this.#appliedCount++] = beginUs;
  }

  /** Called after `onApplied`, if the application sees that result. */
  onSuccess(beginUs: number): void {
    if (this.#succeededCount++ === 0) this.#firstBeginUs = beginUs;
  }

  onFailed(cause: unknown): void {
    const code = MosaikError.is(cause) ? cause.code : "aborted";
    this.failed.set(code, (this.failed.get(code) ?? 0) + 1);
  }

  /**
   * Called after each run of the state machine. Reads the clock once for all calls, because that is the most expensive
   * step.
   */
  endTurn(): void {
    if (this.#appliedCount === 0) return;
    const nowUs = this.#nowUs();
    for (let at = 0; at < this.#appliedCount; at++) this.calls.add(nowUs - (this.#begunUs[at] as number));
    this.#appliedCount = 0;
    if (this.#succeededCount > 0) this.outcomes.onSuccess(this.#firstBeginUs, this.#succeededCount);
    this.#succeededCount = 0;
  }
}
