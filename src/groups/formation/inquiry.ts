import { describePeer, type PeerDirectory } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberContext } from "../context/member-context.ts";

type InquiryContext = Pick<MemberContext, "connections" | "groupId" | "from">;

/**
 * Asks each bootstrap address, and each peer that advertises the group, whether the group already exists. A member
 * needs those answers before it forms or automatically recovers the group, or it might create a second one.
 *
 * A timeout is not an answer, so the caller decides how long to wait. Until `end`, nodes that have not answered are
 * dialed again without the usual back-off.
 *
 * For example, a peer advertises the group, but its host freezes before this member connects. The peer stays in
 * `unanswered` even after discovery has dropped it.
 */
export class Inquiry {
  readonly #context: InquiryContext;
  readonly #directory: PeerDirectory;
  readonly #addresses: ReturnType<PeerDirectory["askBootstrap"]>;
  readonly #endHurry: () => void;
  /** The names of members that have not answered. Discovery drops an unresponsive peer, which is no answer either. */
  readonly #members = new Map<PeerId, string>();
  /** Likewise for the nodes that have a store of the group, but have not joined it. */
  readonly #unjoined = new Map<PeerId, string>();

  /**
   * @param onChange - called when an address has answered. The member already learns of changes to entries and
   * connections
   */
  constructor(context: InquiryContext, directory: PeerDirectory, onChange: () => void) {
    this.#context = context;
    this.#directory = directory;
    this.#addresses = directory.askBootstrap(context.groupId, onChange);
    this.#endHurry = context.connections.hurry();
  }

  /** The addresses and members that have not answered, formatted for problem messages. */
  get unanswered(): readonly string[] {
    return [...this.#addresses.unanswered(), ...this.#silentMembers];
  }

  /**
   * What a new group waits for. Unlike `unanswered`, it omits the addresses of dead hosts, for which this node has
   * already waited. It adds the nodes that have the group on disk, because they can answer only once they have joined
   * it.
   */
  get silent(): readonly string[] {
    return [...this.#addresses.silent(), ...this.#silentMembers, ...this.#unjoinedNodes];
  }

  /**
   * Empty for a group that starts from the application's export, because that is how an application moves a closed
   * group to another node.
   */
  get #unjoinedNodes(): Iterable<string> {
    const { connections, from, groupId } = this.#context;
    if (from !== undefined) return [];
    const directory = this.#directory;
    for (const peer of this.#unjoined.keys())
      if (directory.get(peer) !== undefined || directory.hasDeparted(peer)) this.#unjoined.delete(peer);
    for (const entry of directory.withUnjoinedStore(groupId)) {
      const name = `${describePeer(entry.id, entry)} (which has the group on disk, but has not joined it)`;
      if (connections.get(entry.id) === undefined) this.#unjoined.set(entry.id, name);
    }
    return this.#unjoined.values();
  }

  get #silentMembers(): Iterable<string> {
    const { connections, groupId } = this.#context;
    const directory = this.#directory;
    for (const peer of this.#members.keys())
      if (directory.get(peer) !== undefined || directory.hasDeparted(peer) || connections.get(peer) !== undefined)
        this.#members.delete(peer);
    for (const entry of directory.inGroup(groupId))
      if (connections.isSilent(entry.id)) this.#members.set(entry.id, describePeer(entry.id, entry));
    return this.#members.values();
  }

  end(): void {
    this.#addresses.end();
    this.#endHurry();
  }
}
