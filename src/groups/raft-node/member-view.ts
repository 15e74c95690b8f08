import type { MosaikError } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberId, Role, Term } from "../../raft/index.ts";
import type { LinkClose } from "../../wire/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { RaftNode } from "./raft-node.ts";

/** A member's place in its group at one moment. It never changes. */
export interface MemberView {
  /** Undefined while the store has no incarnation. */
  readonly raftNode: RaftNode | undefined;
  readonly role: Role | undefined;
  readonly term: Term;
  readonly leader: PeerId | undefined;
  readonly voters: readonly MemberId[] | undefined;
  readonly isHandingOver: boolean;
  /** This member is the leader, and accepts commands and strong reads. */
  readonly isServing: boolean;
  readonly isOpen: boolean;
  readonly isOnline: boolean;
  /** The member is shutting down, so the application no longer sees a leader. */
  readonly isClosed: boolean;
}

/** A part of a member, with the events that it needs. `GroupMember.#makeParts` lists the parts. */
export interface MemberPart {
  /** Called after every event and with the member's duties, so the view is often the same as the last one. */
  onView?(view: MemberView): void;
  onConnected?(connection: MemberConnection): void;
  /** A connected member has sent its status. */
  onStatus?(connection: MemberConnection): void;
  onDisconnected?(connection: MemberConnection, close: LinkClose): void;
  /**
   * Called with the member's duties, which may be many ticks apart.
   *
   * @param count - the ticks since the last call
   * @param seenCount - those of them for which the connections and roles are known to have been as they are now
   */
  tick?(count: number, seenCount: number): void;
  /** Something may change with time alone, so an idle member must run its duties every second. */
  readonly needsCheck?: boolean;
  /** @param cause - undefined after a graceful shutdown */
  close?(cause: MosaikError | undefined): void;
}

export function viewOf(raftNode: RaftNode | undefined, isClosed = false): MemberView {
  const raft = raftNode?.driver.raft;
  return {
    raftNode,
    role: raft?.role,
    term: raftNode?.term ?? 0,
    leader: raftNode?.leader,
    voters: raft?.voters,
    isHandingOver: raft?.isHandingOver === true,
    isServing: raftNode?.isServing === true,
    isOpen: raftNode?.isOpen === true,
    isOnline: !isClosed && raftNode?.isOnline === true,
    isClosed,
  };
}

/** Compares two views of the same `RaftNode`. */
export function isSameView(a: MemberView, b: MemberView): boolean {
  const isSameRole = a.role === b.role && a.isServing === b.isServing && a.isHandingOver === b.isHandingOver;
  const isSameGroup = a.term === b.term && a.leader === b.leader && a.voters === b.voters;
  return isSameRole && isSameGroup && a.isOpen === b.isOpen && a.isOnline === b.isOnline;
}
