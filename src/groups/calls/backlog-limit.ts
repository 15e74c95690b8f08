/** So much may always be in flight. A link of 2 Mbit/s delivers it in two seconds. */
const BYTES_MIN = 512 * 1024;
const PERIOD_US = 1_000_000;
/**
 * A busy host stretches a round trip to seconds, however little is in flight, so the limit would never grow. A command
 * then crosses up to three links, each of which can take a window: to the leader, to a quorum, and back.
 */
const BUSY_WINDOWS = 3;

/**
 * Tells when the commands in flight would keep a later one waiting for seconds. Beyond a minimum, they may be as many
 * as the group has applied in the last one to two seconds. On a fast link, the limit doubles with each round trip.
 */
export class BacklogLimit {
  readonly #nowUs: () => number;
  #periodStartUs = Number.NEGATIVE_INFINITY;
  #appliedBytes = 0;
  #previousPeriodBytes = 0;

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  onApplied(bytes: number): void {
    this.#appliedBytes += bytes;
  }

  /** @param busyWindowBytes - see `LeaderConnection` */
  isReachedBy(bytesInFlight: number, busyWindowBytes = 0): boolean {
    if (bytesInFlight < BYTES_MIN) return false;
    const nowUs = this.#nowUs();
    const ageUs = nowUs - this.#periodStartUs;
    if (ageUs >= PERIOD_US) {
      // A period lasts until the next check, so a long one says little about the link's present speed.
      this.#previousPeriodBytes = ageUs < 2 * PERIOD_US ? this.#appliedBytes : 0;
      this.#appliedBytes = 0;
      this.#periodStartUs = nowUs;
    }
    const appliedBytes = this.#previousPeriodBytes + this.#appliedBytes;
    return bytesInFlight >= BYTES_MIN + Math.max(appliedBytes, BUSY_WINDOWS * busyWindowBytes);
  }
}
