import { LIMITS } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { DialError, RelayFull, type Splice, type Transport } from "../transport/index.ts";
import { CLOSE, type Link } from "../wire/index.ts";
import { allowsPunching, decodeMessage, send } from "./messages.ts";

export const TOO_MANY_LINKS: string = `the relay has reached its limit of ${LIMITS.relayLinksMax} nodes`;

interface OpenCircuit {
  readonly splice: Splice;
  /** The links of both sides, or only the target's if this node is the dialer. */
  readonly links: readonly Link[];
  readonly isEssential: boolean;
}

/**
 * The relay's side: accepts relay links, and grants circuits between their peers.
 *
 * A circuit ends with the link of either side. The endpoint closes a link when its peer loses its admission, has no
 * valid secret, or stops responding, so no circuit outlives any of these.
 */
export class RelayServer {
  /** The counters only grow. */
  readonly counters = { opened: 0, overLimit: 0 };
  readonly #selfId: PeerId;
  readonly #transport: Pick<Transport, "splice">;
  readonly #links = new Map<PeerId, Link>();
  readonly #circuits = new Set<OpenCircuit>();
  readonly #circuitsByPeer = new Map<PeerId, Set<OpenCircuit>>();
  /** Links whose end is being awaited. */
  readonly #watched = new WeakSet<Link>();

  constructor(selfId: PeerId, transport: Pick<Transport, "splice">) {
    this.#selfId = selfId;
    this.#transport = transport;
  }

  get circuitCount(): number {
    return this.#circuits.size;
  }

  isLinked(peer: PeerId): boolean {
    return this.#links.has(peer) && this.#links.get(peer)?.isSilent !== true;
  }

  /** Whether closing this link would end a circuit. */
  carries(link: Link): boolean {
    return this.#circuitsOnLink(link).length > 0;
  }

  hasRoomFor(peer: PeerId): boolean {
    return this.#links.size < LIMITS.relayLinksMax || this.#links.has(peer);
  }

  onLink(link: Link): void {
    const { remoteId } = link;
    link.start({
      onFrame: (kind, payload) => this.#onFrame(link, kind, payload),
      // The peer may be merely blocked, with calls open on its circuits.
      onSilent: () => this.carries(link),
      onClose: () => {
        if (this.#links.get(remoteId) === link) this.#links.delete(remoteId);
      },
    });
    // Several links may have been accepted while there was room for one.
    if (!this.hasRoomFor(remoteId)) return void link.close(CLOSE.overloaded, TOO_MANY_LINKS);
    // A peer dials again only after it has lost its link.
    this.#links.get(remoteId)?.destroy();
    this.#links.set(remoteId, link);
  }

  /**
   * Opens a circuit, and returns the dialer's token.
   *
   * @param from - the dialer's link, of any protocol, whose peer must be admitted. The circuit ends with it. Undefined
   * if this node is the dialer
   * @param isEssential - whether the circuit may use the reserved places
   * @param isPunch - see `Circuit`
   * @throws DialError if the target has no link to this relay; RelayFull if a limit is reached
   */
  openCircuit(from: Link | undefined, to: PeerId, isEssential = true, isPunch = false): Uint8Array {
    const target = this.#links.get(to);
    if (target?.isOpen !== true || target.isSilent || from?.isOpen === false || from?.remoteId === to)
      throw new DialError("unreachable", "the peer is not connected to the relay");
    if (isPunch && !allowsPunching(target)) throw new DialError("unreachable", "the peer cannot punch holes");
    const links = from === undefined ? [target] : [from, target];
    this.#requireCapacity(links, isEssential);
    const circuit = { splice: this.#transport.splice(isPunch), links, isEssential };
    this.#addCircuit(circuit);
    const [dialerToken, token] = circuit.splice.tokens;
    send(target, { type: isPunch ? "incomingPunch" : "incoming", from: from?.remoteId ?? this.#selfId, token });
    return dialerToken;
  }

  #requireCapacity(links: readonly Link[], isEssential: boolean): void {
    const check = (circuits: ReadonlySet<OpenCircuit>, max: number, scope: string): void => {
      const ordinaryMax = (max * LIMITS.circuitsOrdinaryPercent) / 100;
      const isFull = circuits.size >= max;
      if (!isFull && (isEssential || circuits.size < ordinaryMax || countOrdinary(circuits) < ordinaryMax)) return;
      this.counters.overLimit++;
      const limit = isFull ? `${max} circuits` : `${ordinaryMax} stream and service circuits`;
      throw new RelayFull(`the relay has reached its limit of ${limit}${scope}`);
    };
    for (const { remoteId } of links) check(this.#circuitsOf(remoteId), LIMITS.circuitsPerPeerMax, " for one peer");
    check(this.#circuits, LIMITS.circuitsMax, "");
  }

  #addCircuit(circuit: OpenCircuit): void {
    this.counters.opened++;
    this.#circuits.add(circuit);
    for (const link of circuit.links) {
      this.#circuitsByPeer.set(link.remoteId, this.#circuitsOf(link.remoteId).add(circuit));
      if (this.#watched.has(link)) continue;
      this.#watched.add(link);
      void link.closed.then(() => {
        for (const { splice } of this.#circuitsOnLink(link)) splice.destroy();
      });
    }
    void circuit.splice.closed.then(() => {
      this.#circuits.delete(circuit);
      for (const { remoteId } of circuit.links) {
        const ofPeer = this.#circuitsOf(remoteId);
        ofPeer.delete(circuit);
        if (ofPeer.size === 0) this.#circuitsByPeer.delete(remoteId);
      }
    });
  }

  #circuitsOf(peer: PeerId): Set<OpenCircuit> {
    return this.#circuitsByPeer.get(peer) ?? new Set();
  }

  #circuitsOnLink(link: Link): readonly OpenCircuit[] {
    return [...this.#circuitsOf(link.remoteId)].filter(({ links }) => links.includes(link));
  }

  #onFrame(link: Link, kind: number, payload: Uint8Array): void {
    const message = decodeMessage(kind, payload);
    if (message?.type === "release" && !this.carries(link)) void link.close(CLOSE.success, "no longer needed");
    if (message?.type === "request")
      this.#answer(link, message.number, () => this.openCircuit(link, message.target, message.isEssential));
    if (!allowsPunching(link)) return;
    if (message?.type === "punch")
      this.#answer(link, message.number, () => this.openCircuit(link, message.target, false, true));
    if (message?.type === "doubt") this.#forwardDoubt(link.remoteId, this.#links.get(message.peer));
  }

  /** Drops it if the target is not reading, so that one node cannot fill another's link. */
  #forwardDoubt(from: PeerId, target: Link | undefined): void {
    if (target !== undefined && allowsPunching(target) && target.queuedBytes < LIMITS.streamHighWaterBytes)
      send(target, { type: "doubt", peer: from });
  }

  /** @param open - returns the dialer's token */
  #answer(link: Link, number: number, open: () => Uint8Array): void {
    try {
      send(link, { type: "grant", number, token: open() });
    } catch (cause) {
      if (!(cause instanceof DialError)) throw cause;
      send(link, { type: "deny", number, reason: cause.message, isFull: cause instanceof RelayFull });
    }
  }
}

function countOrdinary(circuits: ReadonlySet<OpenCircuit>): number {
  let count = 0;
  for (const { isEssential } of circuits) if (!isEssential) count++;
  return count;
}
