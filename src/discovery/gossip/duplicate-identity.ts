import { type EntryVersion, isNewer } from "../catalog/index.ts";

/** After this many bids the other node keeps the key. */
const BIDS_MAX = 6;

/** Another node that uses our key, as `inspect` shows it. */
export interface KeyConflict {
  /** The addresses in the other node's entry. Empty if it has left. */
  readonly addresses: readonly string[];
  /** True when this node has stopped bidding. Peers see the other node. */
  readonly hasYielded: boolean;
}

/**
 * Decides when to outbid another node that uses our key.
 *
 * Peers show the entry with the greatest version. If our key has signed a greater version than ours, then another node
 * has the key too, or an earlier run of this node had a clock that was ahead. This node then bids: it signs a version
 * that is greater still.
 *
 * The first bid is immediate, and it is all that a restart needs. Two nodes with one key would outbid each other
 * forever, and flood the network with entries. So each further bid waits longer, and after six bids the other node
 * keeps the key. This node bids again when the other one has been unresponsive for so long that peers have forgotten
 * it. Pure: the caller owns the timer.
 */
export class DuplicateIdentity {
  readonly #silenceMs: number;
  #bids = 0;
  /** The version that our next bid must exceed. Undefined: there is nothing to outbid. */
  #above: EntryVersion | undefined;
  /** The greatest version that the other node has signed. */
  #latest: EntryVersion | undefined;
  #addresses: readonly string[] = [];
  /** When the other node was first seen after our last bid. */
  #sinceMs = 0;
  /** When the other node last signed a new version. */
  #heardMs = Number.NEGATIVE_INFINITY;

  /** @param silenceMs - peers forget a node after this time without a sign of life */
  constructor(silenceMs: number) {
    this.#silenceMs = silenceMs;
  }

  /**
   * Records a version of our key that is greater than ours.
   *
   * @param addresses - those of the other node. Undefined if it has left. A node that has yielded then bids
   * immediately.
   */
  heard(above: EntryVersion, addresses: readonly string[] | undefined, nowMs: number): void {
    const isNews = this.#latest === undefined || isNewer(above, this.#latest);
    if (this.#above === undefined) this.#sinceMs = nowMs;
    if (isNews || this.#above === undefined) this.#above = above;
    // Peers repeat the other node's last entry for as long as they have it, so a repeated version is not a sign of
    // life.
    if (!isNews) return;
    this.#latest = above;
    this.#addresses = addresses ?? [];
    this.#heardMs = addresses === undefined ? nowMs - this.#silenceMs : nowMs;
  }

  /** The time until the next bid. Undefined if there is nothing to outbid. */
  waitMs(nowMs: number): number | undefined {
    if (this.#above === undefined) return undefined;
    if (this.#bids === 0) return 0;
    const dueMs = this.hasYielded ? this.#heardMs + this.#silenceMs : this.#sinceMs + 1_000 * 2 ** this.#bids;
    return Math.max(0, dueMs - nowMs);
  }

  /** Starts a bid. Returns the version that ours must exceed. */
  bid(): EntryVersion | undefined {
    const above = this.#above;
    this.#above = undefined;
    this.#bids = Math.min(BIDS_MAX, this.#bids + 1);
    return above;
  }

  /** Whether this node leaves the key to the other one for now. */
  get hasYielded(): boolean {
    return this.#bids >= BIDS_MAX;
  }

  /** The other node, unless it has been inactive for so long that peers have forgotten it. */
  conflict(nowMs: number): KeyConflict | undefined {
    if (nowMs - this.#heardMs >= this.#silenceMs) return undefined;
    return { addresses: this.#addresses, hasYielded: this.hasYielded && this.#above !== undefined };
  }
}
