import type { GroupState } from "../../env/index.ts";
import type { MemberStatus } from "../peers/member-status-codec.ts";
import type { RaftNode } from "./raft-node.ts";

/** The current state of a `GroupMember`, for the parts that it owns and that therefore cannot import it. */
export interface OwningMember {
  /** Undefined while the store has no incarnation. */
  readonly raftNode: RaftNode | undefined;
  readonly state: GroupState;
  status(): MemberStatus;
}
