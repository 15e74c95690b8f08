import type { GroupState } from "../../env/index.ts";
import type { Raft } from "../../raft/index.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { GroupFormation } from "../formation/group-formation.ts";
import type { LeaderDuties } from "../leader/leader-duties.ts";
import type { MemberStatus } from "../peers/member-status-codec.ts";
import type { AttachedFile } from "../raft-node/attached-file.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";

/** The part of a `GroupMember` that diagnostics may read. It has no method that changes the member. */
export interface DiagnosedMember {
  /** Undefined while the store has no incarnation. */
  readonly raftNode: DiagnosedNode | undefined;
  readonly formation: DiagnosedFormation;
  readonly state: GroupState;
  readonly isReady: boolean;
  readonly isClosed: boolean;
  readonly isOnDisk: boolean;
  readonly precedence: { readonly isOutranked: boolean; readonly reason: string | undefined };
  readonly unreachableLeader: { readonly reason: string | undefined };
  status(): MemberStatus;
}

export interface DiagnosedNode
  extends Pick<
    RaftNode,
    | "incarnation"
    | "self"
    | "role"
    | "voters"
    | "term"
    | "leader"
    | "leads"
    | "commit"
    | "isLeader"
    | "isOpen"
    | "hasCommands"
    | "isOnline"
    | "isStalled"
    | "seesQuorum"
    | "seesVoter"
  > {
  readonly driver: Pick<RaftDriver, "isDiskStuck"> & {
    readonly raft: Pick<Raft, "role" | "base" | "last" | "commit" | "durable" | "entry" | "progress">;
  };
  readonly replica: Pick<RaftNode["replica"], "index" | "isOpen" | "agreed">;
  readonly duties: Pick<LeaderDuties, "floor"> & {
    readonly history: Pick<LeaderDuties["history"], "isVolatile" | "zonesOf">;
    readonly restoreGate: Pick<LeaderDuties["restoreGate"], "votersNeeded">;
  };
  readonly history: {
    readonly guard?: { readonly reason: string | undefined } | undefined;
    readonly snapshots: { readonly isWanting: boolean; readonly progress: { readonly steps: number } };
  };
  readonly file: DiagnosedFile | undefined;
  readonly writeHold: Pick<RaftNode["writeHold"], "holder">;
}

export type DiagnosedFile = Pick<
  AttachedFile,
  "blocker" | "copy" | "damage" | "hasBacklog" | "hasSurplus" | "isOverloaded" | "trouble"
>;

interface DiagnosedFormation
  extends Pick<GroupFormation, "isRestoring" | "isUndecided" | "isUnformed" | "isDormant" | "isLeaderlessForLong"> {
  readonly restore: Pick<GroupFormation["restore"], "reason" | "isWaiting">;
  readonly wait: Pick<GroupFormation["wait"], "silent" | "isEndless">;
  readonly lostStore: Pick<GroupFormation["lostStore"], "isLost" | "path" | "peers">;
  readonly merging: Pick<GroupFormation["merging"], "isDue">;
}
