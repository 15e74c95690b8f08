import { LIMITS } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";

/**
 * The peers whose messages may be getting lost, because their link broke or never opened. The loss is reported again
 * when it can grow no further, since a subscriber that reloaded its data at the break has missed what was published
 * since.
 */
export class BrokenLinks {
  readonly #peers = new Set<PeerId>();
  readonly #isAdvertised: (peer: PeerId) => boolean;
  readonly #report: () => void;

  /** @param report - tells all subscriptions of a possible loss */
  constructor(isAdvertised: (peer: PeerId) => boolean, report: () => void) {
    this.#isAdvertised = isAdvertised;
    this.#report = report;
  }

  onBroken(peer: PeerId): void {
    this.onLate(peer);
    this.#report();
  }

  /** A subscription has started without a link to this peer. */
  onLate(peer: PeerId): void {
    if (this.#isAdvertised(peer) && this.#peers.size < LIMITS.streamProgressMax) this.#peers.add(peer);
  }

  /**
   * A link has opened, which reports the loss once the peer has confirmed the interests.
   *
   * @returns whether there may have been one
   */
  onLinked(peer: PeerId): boolean {
    return this.#peers.delete(peer);
  }

  /** The peer's entry has changed, or discovery has given it up. */
  onPeerChange(peer: PeerId): void {
    if (!this.#isAdvertised(peer) && this.#peers.delete(peer)) this.#report();
  }
}
