import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { GroupMember } from "./group-member.ts";

type Call = MemberFrame & { type: "roll-call" };
type Reply = MemberFrame & { type: "roll-call-reply" };

/**
 * Lets the leader ask every member about its process, and learn whether all of them have answered.
 *
 * Most observers are not connected to the leader, so each member passes a new call on to the observers that it is
 * connected to, and their replies go back the same way. Only the latest call counts, so none can circulate.
 */
export class RollCall {
  /**
   * Set by the code that owns the state machine, and so knows what a question means. It may throw a `DecodeError`, which
   * closes the connection.
   */
  answer: ((question: Uint8Array) => Uint8Array) | undefined;
  readonly #member: Pick<GroupMember, "connections" | "raftNode">;
  readonly #selfId: PeerId;
  /** The latest call, and the peer that it came from, unless it is this member's own. */
  #latest: (Omit<Call, "data"> & { readonly from?: PeerId }) | undefined;
  readonly #answers = new Map<PeerId, Uint8Array>();

  constructor(member: Pick<GroupMember, "connections" | "raftNode">, selfId: PeerId) {
    this.#member = member;
    this.#selfId = selfId;
  }

  /** The answers of all other members to this leader's latest question. Undefined while any is missing. */
  get answers(): readonly Uint8Array[] | undefined {
    const { raftNode } = this.#member;
    if (raftNode === undefined || this.#latest?.term !== raftNode.term || this.#latest.from !== undefined)
      return undefined;
    // An observer that the leader cannot reach may be missing from discovery, and still answer through another member.
    return [...this.#others].every((peer) => this.#answers.has(peer)) ? [...this.#answers.values()] : undefined;
  }

  /** Only for the leader. */
  ask(data: Uint8Array): void {
    const { raftNode, connections } = this.#member;
    if (raftNode === undefined) return;
    const { incarnation, term } = raftNode;
    const call = { type: "roll-call", incarnation, term, number: (this.#latest?.number ?? 0) + 1 } as const;
    this.#latest = call;
    this.#answers.clear();
    for (const connection of connections.all) send(connection, { ...call, data });
  }

  onFrame(connection: MemberConnection, frame: Call | Reply): void {
    if (this.#member.raftNode?.incarnation !== frame.incarnation) return;
    if (frame.type === "roll-call") this.#onCall(connection, frame);
    else this.#onReply(frame);
  }

  /** The voters, and every node that is connected or that discovery lists as a member. */
  get #others(): ReadonlySet<PeerId> {
    const { raftNode, connections } = this.#member;
    const others = new Set([...(raftNode?.voters ?? []).map(peerOf), ...connections.knownPeers]);
    others.delete(this.#selfId);
    return others;
  }

  #onCall(source: MemberConnection, call: Call): void {
    const { data: question, ...id } = call;
    const latest = this.#latest;
    if (latest?.incarnation === id.incarnation && (id.term - latest.term || id.number - latest.number) <= 0) return;
    this.#latest = { ...id, from: source.peer };
    this.#answers.clear();
    const data = this.answer?.(question);
    if (data !== undefined) send(source, { ...id, type: "roll-call-reply", peer: this.#selfId, data });
    for (const connection of this.#member.connections.all)
      if (connection !== source && !connection.status.canVote) send(connection, call);
  }

  #onReply(reply: Reply): void {
    const { connections } = this.#member;
    const latest = this.#latest;
    if (latest?.term !== reply.term || latest.number !== reply.number) return;
    if (latest.from !== undefined) send(connections.get(latest.from), reply);
    else if (this.#answers.size < LIMITS.catalogEntriesMax) this.#answers.set(reply.peer, reply.data);
  }
}

/** A missing answer only delays a report, so a slow link gets nothing more to carry. */
function send(connection: MemberConnection | undefined, frame: Call | Reply): void {
  if (connection?.isSlow === false) connection.send(frame);
}
