import type { Clock } from "../../env/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

const REPORT_EVERY_MS = 1_000;

/**
 * Measures the current snapshot transfer and reports it to the leader, to whom a voter would otherwise seem stuck until
 * the transfer ends.
 */
export class SnapshotProgress {
  readonly #clock: Clock;
  #steps = 0;
  /** The steps of custom syncs before this transfer. */
  #syncStepsBefore = 0;
  #reported = { steps: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Starts from 0 with each transfer. */
  get steps(): number {
    return this.#steps;
  }

  /**
   * @param chunks - the written chunks of the transfer. Undefined if there is none
   * @param syncSteps - the steps of all custom syncs so far
   */
  tick(chunks: number | undefined, syncSteps: number, leader: MemberConnection | undefined): void {
    if (chunks === undefined) this.#syncStepsBefore = syncSteps;
    const steps = (chunks ?? 0) + syncSteps - this.#syncStepsBefore;
    this.#steps = steps;
    if (steps <= 0 || steps === this.#reported.steps || leader === undefined) return;
    const atMs = this.#clock.monotonicMs();
    if (atMs - this.#reported.atMs < REPORT_EVERY_MS) return;
    this.#reported = { steps, atMs };
    leader.send({ type: "snapshot-progress", steps });
  }
}
