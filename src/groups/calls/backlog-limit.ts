/** So much may always be in flight. */
const BYTES_MIN = 64 * 1024;
/** So much may be in flight before anything was applied. A link of 2 Mbit/s delivers it in two seconds. */
const FIRST_BYTES = 512 * 1024;
const PERIOD_US = 1_000_000;
/**
 * A busy host stretches a round trip to seconds, however little is in flight, so the limit would never grow. A command
 * then crosses up to three links, each of which can take a window: to the leader, to a quorum, and back.
 */
const BUSY_WINDOWS = 3;
/** The windows of the link that may be in flight. With the most, a single writer keeps all three links full. */
const WINDOWS = { min: 1, first: 2, max: 4 } as const;
/**
 * A leader with so few peers starts with more windows, because few members can compete for its links. With two, its
 * links run dry between commits, and those of several groups then all widen at once, which delays their heartbeats.
 */
const SMALL_GROUP = { peersMax: 2, firstWindows: 3 } as const;
/** How long the commands in flight should take at most. A default lease lets its renewal take 8.5 s. */
const TARGET_US = 3_000_000;

/** The windows of the link to the leader, or of the leader's links to a quorum. See `Link`. */
export interface RouteWindows {
  readonly windowBytes?: number | undefined;
  readonly busyWindowBytes?: number | undefined;
  /** The number of connected members, if this node leads. */
  readonly peerCount?: number;
}

/**
 * Reports when the commands in flight would keep a later one waiting for seconds. Beyond a minimum, two limits apply:
 *
 * - They may exceed `FIRST_BYTES` by what the group has applied in the last one to two seconds. On a fast link, this
 *   limit doubles with each round trip.
 * - They may fill a few windows of the link, which matters only on a slow one. The commands of all members share the
 *   leader's links, so each member takes fewer windows while its own commands are late.
 */
export class BacklogLimit {
  readonly #nowUs: () => number;
  #periodStartUs = Number.NEGATIVE_INFINITY;
  #appliedBytes = 0;
  #previousPeriodBytes = 0;
  /** Undefined until a sample has ended. */
  #windows: number | undefined;
  /** Times the commands that were in flight at one moment. */
  #sample: { readonly startUs: number; readonly windows: number; leftBytes: number } | undefined;

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  onApplied(bytes: number): void {
    this.#appliedBytes += bytes;
    const sample = this.#sample;
    if (sample === undefined) return;
    sample.leftBytes -= bytes;
    if (sample.leftBytes > 0) return;
    this.#sample = undefined;
    const windows = (sample.windows * TARGET_US) / Math.max(1, this.#nowUs() - sample.startUs);
    this.#windows = Math.min(WINDOWS.max, Math.max(WINDOWS.min, windows));
  }

  isReachedBy(bytesInFlight: number, route: RouteWindows): boolean {
    // Commands that were withdrawn are never applied.
    if (bytesInFlight < (this.#sample?.leftBytes ?? 0)) this.#sample = undefined;
    if (bytesInFlight < BYTES_MIN) return false;
    const windows = this.#windows ?? firstWindowsOf(route);
    this.#sample ??= { startUs: this.#nowUs(), windows, leftBytes: bytesInFlight };
    const busyBytes = BUSY_WINDOWS * (route.busyWindowBytes ?? 0);
    const linkBytes = windows * (route.windowBytes ?? Number.POSITIVE_INFINITY);
    if (bytesInFlight >= Math.max(linkBytes, busyBytes)) return true;
    if (bytesInFlight < FIRST_BYTES) return false;
    return bytesInFlight >= FIRST_BYTES + Math.max(this.#recentBytes(), busyBytes);
  }

  /** The bytes that were applied in this period and the previous one. */
  #recentBytes(): number {
    const nowUs = this.#nowUs();
    const ageUs = nowUs - this.#periodStartUs;
    if (ageUs >= PERIOD_US) {
      // A period lasts until the next check, so a long one says little about the link's present speed.
      this.#previousPeriodBytes = ageUs < 2 * PERIOD_US ? this.#appliedBytes : 0;
      this.#appliedBytes = 0;
      this.#periodStartUs = nowUs;
    }
    return this.#previousPeriodBytes + this.#appliedBytes;
  }
}

function firstWindowsOf({ peerCount = Number.POSITIVE_INFINITY }: RouteWindows): number {
  return peerCount <= SMALL_GROUP.peersMax ? SMALL_GROUP.firstWindows : WINDOWS.first;
}
