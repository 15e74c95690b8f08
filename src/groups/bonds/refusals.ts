import { type Clock, LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { CLOSE, type LinkClose } from "../../wire/index.ts";

/** A refusal counts for this long. A member that has refused this node may be restarting, and the group exists all the same. */
const REFUSED_US = 60_000_000;

/** Members that have not admitted this node. While there is one, the group may exist without this node, so this node must not found it. */
export class Refusals {
  readonly #clock: Clock;
  readonly #refusedUs = new Map<PeerId, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Members whose `require` has refused this node lately. */
  get peers(): readonly PeerId[] {
    if (this.#refusedUs.size === 0) return [];
    const nowUs = this.#clock.monotonicUs();
    for (const [peer, atUs] of this.#refusedUs) if (nowUs - atUs > REFUSED_US) this.#refusedUs.delete(peer);
    return [...this.#refusedUs.keys()];
  }

  /** Notes how a dial or a connection ended. */
  note(peer: PeerId, { code, by }: LinkClose): void {
    if (code !== CLOSE.groupNotAllowed || by !== "peer") return;
    if (this.#refusedUs.has(peer) || this.#refusedUs.size < LIMITS.bondsMax)
      this.#refusedUs.set(peer, this.#clock.monotonicUs());
  }

  onBonded(peer: PeerId): void {
    this.#refusedUs.delete(peer);
  }
}
