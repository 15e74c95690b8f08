import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";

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
