import { LIMITS, type ProblemReporter } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { Link } from "../../wire/index.ts";
import { compareVersions, type EntryVersion, isNewer, type PeerEntry } from "../catalog/index.ts";

/** The problem clears after this time if no new link confirms it. */
const LASTS_MS = 600_000;
const PEERS_MAX = 64;
/** How many rejected versions are remembered per peer. An unchanged peer signs a version every 45 s at most. */
const REFUSED_MAX = 32;
/**
 * The clock of a peer counts as right if its new entry is signed within this time of ours.
 *
 * This is half of what entries may differ by. Other nodes reject an entry from the future, and forward it once its time
 * is near. So an entry of a clock that is ahead can arrive when it looks almost right.
 */
const AGE_MS_MAX = LIMITS.clockDriftMsMax / 2;
/** An entry that a neighbour signs while the link is up is here within this time, and `sweep` has seen it. */
const NEW_ENTRY_AGE_MS_MAX = 3_000;
/** Long enough for two more entries of a peer whose clock is ahead. */
const REFUSAL_COUNTS_MS = 120_000;
const NEVER: EntryVersion = { startMs: 0, updateMs: 0 };

export interface ClockDriftInit {
  readonly problems: ProblemReporter;
  readonly wallMs: () => number;
  readonly entryOf: (id: PeerId) => PeerEntry | undefined;
}

/** A peer whose clock is off. */
interface WrongClock {
  /** The newest version that `sweep` has checked. */
  seen: EntryVersion;
  /**
   * Versions that were signed too far in our future, the newest last. They are accepted later, and then do not show
   * that the clock is right.
   */
  readonly refused: EntryVersion[];
}

interface NeighbourClock {
  /** How far it is ahead of ours. */
  aheadMs: number;
  /** By this clock: when the link came up, or when the last entry was signed that `sweep` has compared. */
  comparedMs: number;
}

/**
 * Reports neighbours whose clock differs too much from ours.
 *
 * The node whose clock is behind rejects the entries of the other one, and does not list it. The problem `clock`
 * explains why.
 *
 * Hellos carry the clock, so both ends can report it. A later jump shows here only on the next new link, so
 * each node also watches its own clock (`ClockJumps`).
 */
export class ClockDrift {
  readonly #init: ClockDriftInit;
  readonly #wrong = new Map<PeerId, WrongClock>();
  readonly #neighbours = new Map<PeerId, NeighbourClock>();
  #lastRefusedMs = Number.NEGATIVE_INFINITY;

  constructor(init: ClockDriftInit) {
    this.#init = init;
  }

  /** The largest difference to the clock of a neighbour. */
  get offsetMs(): number {
    return Math.max(0, ...[...this.#neighbours.values()].map(({ aheadMs }) => Math.abs(aheadMs)));
  }

  /** True if some peer's clock seems to differ from ours. Only a hint, because rejected entries are not verified. */
  get isInDoubt(): boolean {
    return this.offsetMs > AGE_MS_MAX || Math.abs(this.#init.wallMs() - this.#lastRefusedMs) < REFUSAL_COUNTS_MS;
  }

  /** True if the peer is a neighbour whose clock is so far ahead that this node rejects its entries. */
  isAhead(id: PeerId): boolean {
    return (this.#neighbours.get(id)?.aheadMs ?? 0) > LIMITS.clockDriftMsMax;
  }

  /**
   * Compares the clocks when a link is up.
   *
   * @param theirMs - the wall clock of the peer
   */
  compare({ remoteId: id, remoteAddress }: Link, theirMs: number): void {
    const { problems, wallMs, entryOf } = this.#init;
    const aheadMs = theirMs - wallMs();
    this.#neighbours.set(id, { aheadMs, comparedMs: theirMs });
    if (Math.abs(aheadMs) <= LIMITS.clockDriftMsMax) {
      this.#clearProblem(id);
      return;
    }
    const refused = this.#wrong.get(id)?.refused ?? [];
    this.#wrong.delete(id);
    this.#wrong.set(id, { seen: entryOf(id)?.version ?? NEVER, refused });
    if (this.#wrong.size > PEERS_MAX) this.#wrong.delete(this.#wrong.keys().next().value as PeerId);
    const fields = { peer: UniqueId.short(id), aheadMs, allowedMs: LIMITS.clockDriftMsMax };
    const apart = `the clock of the node at ${remoteAddress.replace(/:\d+$/, "")} is ${Math.round(Math.abs(aheadMs) / 1_000)} s`;
    const text = `${apart} ${aheadMs > 0 ? "ahead of" : "behind"} ours, so one node rejects the other: synchronize both clocks with NTP`;
    problems.begin("clock", id, text, { fields, lastsMs: LASTS_MS });
  }

  /** The peer is no longer a neighbour. */
  onDown(id: PeerId): void {
    this.#neighbours.delete(id);
  }

  /** Records that an entry of this peer was rejected because it is signed too far in our future. */
  onRefused(id: PeerId, version: EntryVersion): void {
    this.#lastRefusedMs = this.#init.wallMs();
    const refused = this.#wrong.get(id)?.refused;
    if (refused === undefined || refused.some((each) => compareVersions(each, version) === 0)) return;
    refused.push(version);
    if (refused.length > REFUSED_MAX) refused.shift();
  }

  /**
   * Compares the clocks by new entries, and clears the problem of each peer that has signed one at our current time.
   * Called once a second.
   */
  sweep(): void {
    for (const [id, wrong] of [...this.#wrong]) {
      const version = this.#init.entryOf(id)?.version;
      if (version === undefined || !isNewer(version, wrong.seen)) continue;
      wrong.seen = version;
      if (wrong.refused.some((each) => compareVersions(each, version) === 0)) continue;
      const aheadMs = version.updateMs - this.#init.wallMs();
      if (Math.abs(aheadMs) > AGE_MS_MAX) continue;
      const neighbour = this.#neighbours.get(id);
      // The clock was set back, so the time of the last comparison may be in its future.
      if (neighbour !== undefined) neighbour.comparedMs = 0;
      this.#clearProblem(id);
    }
    for (const [id, neighbour] of this.#neighbours) if (!this.#wrong.has(id)) this.#updateClockOffset(id, neighbour);
  }

  /**
   * Corrects the offset of a clock that was set, or has drifted, since its link came up.
   *
   * An entry does not show how long it was in transit, so it only gives a range. An offset within it stays, because the
   * hello of the link was more exact.
   */
  #updateClockOffset(id: PeerId, neighbour: NeighbourClock): void {
    const signedMs = this.#init.entryOf(id)?.version.updateMs ?? 0;
    if (signedMs <= neighbour.comparedMs) return;
    neighbour.comparedMs = signedMs;
    const leastMs = signedMs - this.#init.wallMs();
    const mostMs = leastMs + NEW_ENTRY_AGE_MS_MAX;
    if (neighbour.aheadMs >= leastMs && neighbour.aheadMs <= mostMs) return;
    neighbour.aheadMs = leastMs > 0 ? leastMs : Math.min(0, mostMs);
  }

  #clearProblem(id: PeerId): void {
    this.#wrong.delete(id);
    this.#init.problems.end("clock", id);
  }
}
