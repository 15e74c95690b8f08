import type { MemberFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import type { GroupMember } from "./group-member.ts";

/**
 * The code that owns a state machine, and so knows what the questions mean. Both methods may throw a `DecodeError`,
 * which closes the connection.
 */
export interface QuestionHandler {
  /** Answers from this member's replica. Undefined sends no answer. */
  answer(question: Uint8Array): Uint8Array | undefined;
  onAnswer(answer: Uint8Array): void;
}

/**
 * Lets a member that is behind ask the leader and the other voters about their replicas. A replica holds only committed
 * commands, so an answer is true of some position in this incarnation's log, but not necessarily the latest.
 *
 * A question goes to all connected voters, because the answer of one may be queued behind the log that it sends.
 * Neither side keeps any state, so there can be any number of answers, in any order.
 */
export class VoterQuestions {
  handler: QuestionHandler | undefined;
  readonly #member: Pick<GroupMember, "connections" | "raftNode">;

  constructor(member: Pick<GroupMember, "connections" | "raftNode">) {
    this.#member = member;
  }

  ask(data: Uint8Array): void {
    const { raftNode, connections } = this.#member;
    if (raftNode === undefined) return;
    for (const connection of connections.all) {
      if (isVoter(connection, raftNode) && !connection.isSlow)
        connection.send({ type: "voter-ask", incarnation: raftNode.incarnation, data });
    }
  }

  onFrame(connection: MemberConnection, frame: MemberFrame & { type: "voter-ask" | "voter-reply" }): void {
    const { incarnation } = frame;
    const { raftNode } = this.#member;
    if (raftNode?.incarnation !== incarnation) return;
    if (frame.type === "voter-ask") {
      const data = this.handler?.answer(frame.data);
      if (data !== undefined) connection.send({ type: "voter-reply", incarnation, data });
    } else if (isVoter(connection, raftNode)) this.handler?.onAnswer(frame.data);
  }
}

/** The leader may have been promoted in an entry that this member has not fetched yet. */
function isVoter({ peer, member }: MemberConnection, { leader, voters }: RaftNode): boolean {
  return peer === leader || voters.includes(member);
}
