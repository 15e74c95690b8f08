import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Link } from "../../wire/index.ts";
import { Carrier, type CarrierOptions } from "./carrier.ts";
import type { CarrierKind } from "./carrier-kinds.ts";

/**
 * The carriers (multiplexed connections) of one kind, by peer.
 *
 * The windows of a carrier for services start wide, so that a large reply needs no credit from a caller that is
 * blocked.
 */
export class Carriers {
  readonly kind: CarrierKind;
  readonly #options: CarrierOptions;
  /** The newest carrier to a peer is last. There are two if both peers dialled at the same time. */
  readonly #carriers = new Map<PeerId, Set<Carrier>>();
  /** Dials of carriers that are not finished. */
  readonly #attempts = new Map<PeerId, Promise<Carrier>>();

  constructor(options: Required<CarrierOptions>) {
    this.kind = options.kind;
    this.#options = options;
  }

  /** Wraps a link in a carrier. Must be called in the event-loop tick in which the link was received. */
  add(link: Link): Carrier {
    const { remoteId } = link;
    const carrier = new Carrier(link, this.#options);
    const here = this.#carriers.get(remoteId) ?? new Set();
    this.#carriers.set(remoteId, here.add(carrier));
    void link.closed.then(() => {
      here.delete(carrier);
      if (here.size === 0 && this.#carriers.get(remoteId) === here) this.#carriers.delete(remoteId);
    });
    return carrier;
  }

  has(peer: PeerId): boolean {
    return this.#carriers.has(peer);
  }

  /** Returns a carrier on which a stream can be opened now. */
  find(peer: PeerId): Carrier | undefined {
    return [...(this.#carriers.get(peer) ?? [])].findLast(({ hasRoom }) => hasRoom);
  }

  /**
   * True if this peer may not open another carrier. Two exist if both peers dial concurrently. Others may be broken
   * without this node knowing it yet. An unresponsive one does not count, because it only waits for its peer's probe to
   * fail.
   */
  isCrowded(peer: PeerId): boolean {
    return (
      [...(this.#carriers.get(peer) ?? [])].filter(({ link }) => !link.isSilent).length >= LIMITS.carriersPerPeerMax
    );
  }

  /** Called when the peer is directly reachable, so that the next stream gets a direct carrier. */
  retireRelayed(peer: PeerId): void {
    for (const carrier of this.#carriers.get(peer) ?? []) if (carrier.relay !== undefined) carrier.retire();
  }

  /**
   * Called when a relay does not respond, so that the next stream gets a carrier through a different one. Open streams
   * stay.
   */
  suspectRelay(relay: PeerId): void {
    for (const carriers of this.#carriers.values())
      for (const carrier of carriers) if (carrier.relay === relay) carrier.suspect();
  }

  isDialling(peer: PeerId): boolean {
    return this.#attempts.has(peer);
  }

  /**
   * Returns a carrier to the peer, and dials one if there is none. Callers that ask at the same time share one dial.
   * @param dial - opens the link
   */
  reach(peer: PeerId, dial: () => Promise<Link>): Promise<Carrier> {
    const found = this.find(peer);
    if (found !== undefined) return Promise.resolve(found);
    const known = this.#attempts.get(peer);
    if (known !== undefined) return known;
    const attempt = dial()
      .then((link) => this.add(link))
      .finally(() => this.#attempts.delete(peer));
    this.#attempts.set(peer, attempt);
    return attempt;
  }
}

/** Limits the streams of carriers whose hello has not arrived yet. One peer may have a quarter of them. */
export class CarriedHandshakes {
  readonly #byPeer = new Map<PeerId, number>();
  #all = 0;

  /** Counts a new stream. Returns false if there are too many. */
  begin(peer: PeerId): boolean {
    const count = this.#byPeer.get(peer) ?? 0;
    if (this.#all >= LIMITS.carriedHandshakesMax || count >= LIMITS.carriedHandshakesMax / 4) return false;
    this.#byPeer.set(peer, count + 1);
    this.#all++;
    return true;
  }

  /** Must be called once for each stream that was counted. */
  end(peer: PeerId): void {
    const left = (this.#byPeer.get(peer) ?? 0) - 1;
    if (left > 0) this.#byPeer.set(peer, left);
    else this.#byPeer.delete(peer);
    this.#all--;
  }
}
