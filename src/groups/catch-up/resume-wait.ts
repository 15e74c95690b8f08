import type { Clock } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { UNFINISHED_US } from "./snapshot-server.ts";

/**
 * Decides how long an interrupted transfer waits for its sources, while other members could start a different one from
 * scratch. A source that is gone looks like one whose link is down, so the transfer waits for as long as it has taken,
 * which at most doubles the loss.
 */
export class ResumeWait {
  /** The members that have sent chunks, and may still have the snapshot. */
  readonly sources: Set<PeerId> = new Set();
  readonly #clock: Clock;
  readonly #startUs: number;
  #lastChunkUs: number;
  #waitingSinceUs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startUs = clock.monotonicUs();
    this.#lastChunkUs = this.#startUs;
  }

  /** A source may still keep the snapshot for this member. If one answers later, the transfer resumes all the same. */
  get isPossible(): boolean {
    return this.sources.size > 0 && this.#clock.monotonicUs() - this.#lastChunkUs < UNFINISHED_US;
  }

  onChunk(source: PeerId): void {
    this.sources.add(source);
    this.#lastChunkUs = this.#clock.monotonicUs();
    this.#waitingSinceUs = undefined;
  }

  /**
   * @param hasAlternative - the time counts only while this is true, because links return one by one after an outage of
   * this member's own
   */
  shouldWait(hasAlternative: boolean): boolean {
    const nowUs = this.#clock.monotonicUs();
    this.#waitingSinceUs = hasAlternative ? (this.#waitingSinceUs ?? nowUs) : undefined;
    return this.isPossible && nowUs - (this.#waitingSinceUs ?? nowUs) < this.#lastChunkUs - this.#startUs;
  }
}
