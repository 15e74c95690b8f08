import type { PeerId } from "../identity/index.ts";
import { DialSlots } from "../transport/index.ts";
import type { Link } from "../wire/index.ts";

/** A peer accepts 128 handshakes at a time from one address, and drops the others. */
const DIALS_MAX = 64;
/** A 0.1.0 peer accepts 512 connections from one address. Groups and discovery need some of them. */
const LEGACY_LINKS_MAX = 448;

type DialledLink = Pick<Link, "remoteSections" | "closed">;

/** The dials and links of this node's consumers to one peer. */
class PeerConnections {
  links = 0;
  /** Whether the peer runs 0.1.0, whose hellos have no sections. */
  isLegacy = false;
  readonly dials = new DialSlots(
    (taken) => taken < DIALS_MAX && (!this.isLegacy || taken + this.links < LEGACY_LINKS_MAX),
  );
}

/**
 * Keeps the consumers of this node within what a peer accepts from one address, because a process may have a thousand
 * of them. These caps are fixed. The endpoint's `DialLimiter` adapts the pace to the load.
 */
export class ConnectionCap {
  readonly #peers = new Map<PeerId, PeerConnections>();
  readonly #onFull: (id: PeerId) => void;

  /** @param onFull - called when a 0.1.0 peer reaches its connection limit. More consumers wait until a link closes */
  constructor(onFull: (id: PeerId) => void) {
    this.#onFull = onFull;
  }

  /**
   * Dials once a slot is free.
   *
   * @throws what `dial` throws, the reason of `signal`
   */
  async run<L extends DialledLink>(id: PeerId, signal: AbortSignal, dial: () => Promise<L>): Promise<L> {
    signal.throwIfAborted();
    const peer = this.#peers.get(id) ?? new PeerConnections();
    this.#peers.set(id, peer);
    await peer.dials.take(signal);
    try {
      const link = await dial();
      this.#onLink(id, peer, link);
      return link;
    } finally {
      peer.dials.release();
      this.#forgetIfIdle(id, peer);
    }
  }

  #onLink(id: PeerId, peer: PeerConnections, { remoteSections, closed }: DialledLink): void {
    peer.links++;
    peer.isLegacy = remoteSections.size === 0;
    if (peer.isLegacy && peer.links === LEGACY_LINKS_MAX) this.#onFull(id);
    void closed.then(() => {
      peer.links--;
      peer.dials.serve();
      this.#forgetIfIdle(id, peer);
    });
  }

  #forgetIfIdle(id: PeerId, { dials, links }: PeerConnections): void {
    if (dials.taken === 0 && links === 0) this.#peers.delete(id);
  }
}
