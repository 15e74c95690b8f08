import { describePeer, type PeerDirectory } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import type { Silence } from "./inquiry.ts";
import { type InquiryOptions, SilentMembers } from "./silent-members.ts";

/**
 * Collects the answers that an initial voter needs before it opens its incarnation. Among twice `expect` members, two
 * incarnations need not share a store, and what a member knew when it bound its own may have been outdated. So it asks
 * again afterwards:
 *
 * 1. It asks the nodes at the bootstrap addresses for the members. Of two members, at least one then knows the other,
 *    and connects to it.
 * 2. It asks each connected member for its status. Of two connected members that have each bound a store and then
 *    asked, at least one sees the other's incarnation, and does not open its own (`mayOpen`).
 *
 * Both take one round trip, during which the voters elect their first leader.
 */
export class OpeningCheck {
  readonly #options: InquiryOptions;
  readonly #raftNode: Pick<RaftNode, "incarnation" | "voters">;
  readonly #excused: ReadonlySet<PeerId>;
  readonly #query: ReturnType<PeerDirectory["askForMembers"]>;
  readonly #members: SilentMembers;
  readonly #endHurry: () => void;
  readonly #questions = new WeakMap<MemberConnection, "asked" | "answered">();

  /** @param excused - the silent members for which this member has already waited */
  constructor(options: InquiryOptions, raftNode: RaftNode, excused: ReadonlySet<PeerId>) {
    const { context, directory, onChange } = options;
    this.#options = options;
    this.#raftNode = raftNode;
    this.#excused = excused;
    this.#members = new SilentMembers(options);
    this.#query = directory.askForMembers(context.groupId, onChange);
    this.#endHurry = context.connections.hurry();
  }

  /** Sends the questions that are due, and returns the nodes that have not answered. */
  ask(): Silence {
    const { context, directory } = this.#options;
    const { connections } = context;
    const { incarnation } = this.#raftNode;
    const names = new Map<string, string>();
    const add = (peer: PeerId): unknown => names.set(peer, describePeer(peer, directory.get(peer)));
    for (const { id, addresses } of this.#query.unanswered()) names.set(id ?? addresses.join(), addresses.join(", "));
    for (const entry of this.#members.entries)
      if (!this.#excused.has(entry.id)) names.set(entry.id, describePeer(entry.id, entry));
    for (const { peer, why } of connections.keptApart) if (why === "undecided") add(peer);
    for (const connection of connections.all.filter((one) => this.#needsAnswer(one))) {
      add(connection.peer);
      if (!this.#questions.has(connection)) connection.send({ type: "status-ask", incarnation });
      this.#questions.set(connection, "asked");
    }
    this.#members.probe();
    const all = [...names.values()];
    return { all, recent: all, hosts: new Set(names.keys()) };
  }

  onReply(connection: MemberConnection, incarnation: IncarnationId): void {
    if (incarnation === this.#raftNode.incarnation) this.#questions.set(connection, "answered");
  }

  end(): void {
    this.#query.end();
    this.#endHurry();
  }

  /** The other initial voters answer by storing the genesis. */
  #needsAnswer(connection: MemberConnection): boolean {
    const { member, status } = connection;
    if (!status.canVote || this.#raftNode.voters.includes(member)) return false;
    return this.#questions.get(connection) !== "answered";
  }
}
