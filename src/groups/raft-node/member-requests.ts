import type { MemberId } from "../../raft/index.ts";
import { DecodeError } from "../../wire/index.ts";
import type { NumberedBatch } from "../log/batch-codec.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { RaftNode } from "./raft-node.ts";

type Node = Pick<RaftNode, "authors" | "commands" | "duties" | "isLeader" | "isServing">;

/** Checks that a member may make a request of the leader, and passes it on to the leader's duties. */
export class MemberRequests {
  readonly #node: Node;

  constructor(node: Node) {
    this.#node = node;
  }

  onCommands(connection: MemberConnection, { session, batches }: MemberFrame & { type: "commands" }): void {
    if (!this.#authorizeWrite(connection, batches)) return;
    const answer = this.#node.commands.fromPeer(connection, session, batches);
    if (answer !== undefined) connection.send(answer);
  }

  /** A member has one session at a time. It may open another once the last one has ended. */
  onOpenSession(connection: MemberConnection, key: string): void {
    if (!this.#node.isServing || !this.#authorizeWrite(connection)) return;
    const { sessionKey } = connection;
    const isSecond = sessionKey !== undefined && sessionKey !== key && this.#node.duties.hasSession(sessionKey);
    if (isSecond) throw new DecodeError("a connection can have only one open session");
    connection.sessionKey = key;
    this.#node.duties.openSession(key, connection.peer);
  }

  /** True if this leader accepts the member's request. Notifies the member of a rejection. */
  #authorizeWrite(connection: MemberConnection, batches?: readonly NumberedBatch[]): boolean {
    const verdict = this.#node.authors.authorize(connection.peer, batches);
    if (typeof verdict === "object") connection.send(verdict);
    return verdict === "allowed";
  }

  onRemoveVoter(connection: MemberConnection, voter: MemberId): void {
    const { type } = this.#node.authors.managementVerdict(connection.peer);
    if (type === "undecided" || !this.#node.isLeader) return;
    const answer =
      type === "refused" ? ({ answer: "not-allowed", waitMs: 0 } as const) : this.#node.duties.writeOff(voter);
    if (answer !== undefined) connection.send({ type: "remove-voter-reply", voter, ...answer });
  }
}
