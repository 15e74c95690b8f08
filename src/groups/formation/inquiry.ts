import { describePeer, type PeerDirectory, type PeerEntry } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type InquiryOptions, SilentMembers } from "./silent-members.ts";

/** The nodes that a new group waits for. */
export interface Silence {
  /** Their addresses and names, formatted for problem messages. */
  readonly all: readonly string[];
  /** The same without dead hosts, for which this node has already waited. */
  readonly recent: readonly string[];
  /** One key for each node, which is its peer id if that is known. */
  readonly hosts: ReadonlySet<string>;
}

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
  readonly #options: InquiryOptions;
  readonly #addresses: ReturnType<PeerDirectory["askBootstrap"]>;
  readonly #endHurry: () => void;
  readonly #members: SilentMembers;
  /** The nodes that have a store of the group, but have not joined it. They stay when discovery drops them. */
  readonly #unjoined = new Map<PeerId, PeerEntry>();

  constructor(options: InquiryOptions) {
    const { context, directory, onChange } = options;
    this.#options = options;
    this.#members = new SilentMembers(options);
    this.#addresses = directory.askBootstrap(context.groupId, onChange);
    this.#endHurry = context.connections.hurry();
  }

  /** The addresses and members that have not answered, formatted for problem messages. */
  get unanswered(): readonly string[] {
    return [...this.#addresses.unanswered(), ...this.#members.entries.map(nameOf)];
  }

  /**
   * What a new group waits for. It adds the nodes that have the group on disk, because they can answer only once they
   * have joined it.
   */
  ask(): Silence {
    const members = this.#members.entries;
    const unjoined = this.#unjoinedNodes;
    this.#members.probe();
    const peers = [
      ...members.map(nameOf),
      ...unjoined.map((entry) => `${nameOf(entry)} (which has the group on disk, but has not joined it)`),
    ];
    return {
      all: [...this.#addresses.unanswered(), ...peers],
      recent: [...this.#addresses.silent(), ...peers],
      hosts: new Set([...this.#addresses.hosts(), ...[...members, ...unjoined].map(({ id }) => id)]),
    };
  }

  /**
   * Empty for a group that starts from the application's export, because that is how an application moves a closed
   * group to another node.
   */
  get #unjoinedNodes(): readonly PeerEntry[] {
    const { context, directory } = this.#options;
    const { connections, from, groupId } = context;
    if (from !== undefined) return [];
    for (const peer of this.#unjoined.keys())
      if (directory.get(peer) !== undefined || directory.hasDeparted(peer)) this.#unjoined.delete(peer);
    for (const entry of directory.withUnjoinedStore(groupId))
      if (connections.get(entry.id) === undefined) this.#unjoined.set(entry.id, entry);
    return [...this.#unjoined.values()];
  }

  end(): void {
    this.#addresses.end();
    this.#endHurry();
  }
}

function nameOf(entry: PeerEntry): string {
  return describePeer(entry.id, entry);
}
