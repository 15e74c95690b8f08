import { type Clock, LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";

/** A refusal counts for this long. The other member may be restarting, and the group exists all the same. */
const REFUSED_US = 60_000_000;
/** A member that this node refuses gets this long to dial. Its hello tells whether it serves the group. */
const HELLO_US = 3_000_000;

/** Members that a rule keeps apart from this node. While one of them may serve the group, this node must not found it. */
export class Refusals {
  readonly #clock: Clock;
  readonly #refusingUs = new Map<PeerId, number>();
  readonly #servingUs = new Map<PeerId, number>();
  /** When this node first saw each member that it refuses. `-Infinity` once its hello came. */
  #seenUs = new Map<PeerId, number>();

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

  /** Those of the refused members whose hello may still come. @param refused - all advertised members that this node refuses */
  unheard(refused: readonly PeerId[]): readonly PeerId[] {
    const nowUs = this.#clock.monotonicUs();
    this.#seenUs = new Map(refused.map((peer) => [peer, this.#seenUs.get(peer) ?? nowUs]));
    return refused.filter((peer) => nowUs - (this.#seenUs.get(peer) ?? nowUs) < HELLO_US);
  }

  onRefusedBy(peer: PeerId): void {
    this.#note(this.#refusingUs, peer);
  }

  /** Called with the hello of a member that this node refuses. @param isOpen - its incarnation takes commands */
  onRefusedHello(peer: PeerId, isOpen: boolean): void {
    if (this.#seenUs.size < LIMITS.bondsMax || this.#seenUs.has(peer)) this.#seenUs.set(peer, Number.NEGATIVE_INFINITY);
    if (isOpen) this.#note(this.#servingUs, peer);
  }

  onBonded(peer: PeerId): void {
    this.#refusingUs.delete(peer);
    this.#servingUs.delete(peer);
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
