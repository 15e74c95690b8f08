import type { PeerDirectory, PeerEntry } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { LostMembers } from "./lost-members.ts";

const PROBE_EVERY_MS = 5_000;

export interface InquiryOptions {
  readonly context: Pick<MemberContext, "connections" | "env" | "from" | "groupId">;
  readonly directory: PeerDirectory;
  readonly lost: Pick<LostMembers, "hasExited">;
  /** Called when discovery has an answer. The member already learns of changes to entries and connections. */
  readonly onChange: () => void;
}

/**
 * Tracks the peers that advertise a group, but have not answered this member's dials. Discovery drops an unresponsive
 * peer, which is no answer either, so it stays here until it is back or has provably exited.
 */
export class SilentMembers {
  readonly #options: InquiryOptions;
  readonly #entries = new Map<PeerId, PeerEntry>();
  #probedMs = Number.NEGATIVE_INFINITY;

  constructor(options: InquiryOptions) {
    this.#options = options;
  }

  get entries(): readonly PeerEntry[] {
    const { context, directory, lost } = this.#options;
    const { connections, groupId } = context;
    for (const peer of this.#entries.keys()) {
      const isKnown = directory.get(peer) !== undefined || connections.get(peer) !== undefined;
      if (isKnown || directory.hasDeparted(peer) || lost.hasExited(peer)) this.#entries.delete(peer);
    }
    for (const entry of directory.inGroup(groupId))
      if (connections.isSilent(entry.id)) this.#entries.set(entry.id, entry);
    return [...this.#entries.values()].filter((entry) => !this.#isPredecessor(entry));
  }

  /**
   * This node has taken over all of the peer's addresses, as after the loss of a disk, so no dial can get an answer.
   * Private addresses repeat behind NAT, so in a network with relays, discovery must also have dropped the peer.
   */
  #isPredecessor({ id, addresses }: PeerEntry): boolean {
    const { directory } = this.#options;
    if (addresses.length === 0 || (directory.hasRelays && directory.get(id) !== undefined)) return false;
    return addresses.every((address) => directory.self.addresses.includes(address));
  }

  /** Dials those that discovery has dropped, because a refused connection or a different peer proves an exit. */
  probe(): void {
    const { connections, env } = this.#options.context;
    if (env.clock.monotonicMs() - this.#probedMs < PROBE_EVERY_MS) return;
    this.#probedMs = env.clock.monotonicMs();
    for (const { id, addresses } of this.#entries.values())
      if (this.#options.directory.get(id) === undefined) connections.probe(id, addresses);
  }
}
