import type { PeerId } from "../../identity/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { RaftNode } from "./raft-node.ts";

/**
 * Makes new writes wait on their own nodes while a copy of the `StateFile` is near a limit. The member that needs this
 * reports it in its status, so it ends with that member's connections. The leader repeats it, because an observer is
 * connected to few members.
 */
export class WriteHold {
  readonly #context: MemberContext;
  readonly #node: Pick<RaftNode, "incarnation" | "isServing" | "leader">;
  readonly #isLogPinned: () => boolean;

  /** @param isLogPinned - the log that this member keeps for another member's copy is near its limit */
  constructor(context: MemberContext, node: RaftNode, isLogPinned: () => boolean) {
    this.#context = context;
    this.#node = node;
    this.#isLogPinned = isLogPinned;
  }

  /** The member for which writes wait. It is the leader if this member does not see the cause. */
  get holder(): PeerId | undefined {
    const { runtime, selfId, connections, roles } = this.#context;
    const { incarnation, leader } = this.#node;
    if (runtime.file === undefined) return undefined;
    if (runtime.file.holdsWrites || this.#isLogPinned()) return selfId;
    let relay: PeerId | undefined;
    for (const { peer, status } of connections.all) {
      if (status.holdsWrites !== true || status.incarnation !== incarnation) continue;
      // Two leaders must not repeat each other's report, and a member that may only read must not stop writes.
      if (!status.isServing && !roles.refuses("write", peer)) return peer;
      if (peer === leader) relay = peer;
    }
    return relay;
  }

  get isReported(): boolean {
    const { holder } = this;
    return holder === this.#context.selfId || (holder !== undefined && this.#node.isServing);
  }

  tick(): void {
    if (this.#context.isObserver && this.isReported) this.#context.connections.connectToLeader(this.#node.leader);
  }
}
