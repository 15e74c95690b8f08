import { type Clock, LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";

/** A refusal or a hello counts for this long. The other member may be restarting, and the group exists all the same. */
const REFUSED_US = 60_000_000;

/** Members that a rule keeps apart from this node. While one of them may serve the group, this node must not found it. */
export class Refusals {
  readonly #clock: Clock;
  readonly #refusingUs = new Map<PeerId, number>();
  readonly #servingUs = new Map<PeerId, number>();
  /** When each member that this node refuses has last said hello. */
  readonly #heardUs = new Map<PeerId, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Members whose `require` has refused this node lately. */
  get refusing(): readonly PeerId[] {
    return this.#recent(this.#refusingUs);
  }

  /** Members that this node has refused lately, and whose group has begun. */
  get serving(): readonly PeerId[] {
    return this.#recent(this.#servingUs);
  }

  /** Returns the refused members that have not said hello lately. Only a hello tells whether a member serves the group. */
  unheard(refused: readonly PeerId[]): readonly PeerId[] {
    const heard = new Set(this.#recent(this.#heardUs));
    return refused.filter((peer) => !heard.has(peer));
  }

  onRefusedBy(peer: PeerId): void {
    this.#note(this.#refusingUs, peer);
  }

  /** Called with the hello of a member that this node refuses. @param isOpen - its incarnation takes commands */
  onRefusedHello(peer: PeerId, isOpen: boolean): void {
    this.#note(this.#heardUs, peer);
    if (isOpen) this.#note(this.#servingUs, peer);
  }

  onBonded(peer: PeerId): void {
    this.#refusingUs.delete(peer);
    this.#servingUs.delete(peer);
    this.#heardUs.delete(peer);
  }

  #note(timesUs: Map<PeerId, number>, peer: PeerId): void {
    if (timesUs.has(peer) || timesUs.size < LIMITS.bondsMax) timesUs.set(peer, this.#clock.monotonicUs());
  }

  #recent(timesUs: Map<PeerId, number>): readonly PeerId[] {
    if (timesUs.size === 0) return [];
    const nowUs = this.#clock.monotonicUs();
    for (const [peer, atUs] of timesUs) if (nowUs - atUs > REFUSED_US) timesUs.delete(peer);
    return [...timesUs.keys()];
  }
}
