import type { PeerId } from "../../identity/index.ts";
import type { Index, MemberId, ProgressStatus } from "../../raft/index.ts";
import { memberId } from "../log/member-id.ts";
import { isStaying, type MemberStatus } from "../peers/member-status-codec.ts";
import type { RolePermissions } from "../peers/role-permissions.ts";
import type { MemberHistory } from "./member-history.ts";
import type { OrdinalView } from "./ordinal-rule.ts";
import type { VoteClaim } from "./vote-swap-rule.ts";
import type { DiskView } from "./voter-change-rule.ts";
import type { ZoneView } from "./zone-rule.ts";

/** The state of the group, at each tick of a leader that has a quorum. */
export interface GroupView extends OrdinalView, ZoneView {
  readonly self: MemberId;
  readonly voters: readonly MemberId[];
  /** The progress of the other voters. */
  readonly progress: readonly ProgressStatus[];
  /** All connected members, of any incarnation. */
  readonly others: readonly { readonly peer: PeerId; readonly status: MemberStatus }[];
  readonly incarnation: string;
  readonly commit: Index;
  /** What the members last reported, the leader included. */
  readonly history: Pick<MemberHistory, "isVolatile" | "neverForms" | "isClosing" | "isCloseDue">;
  /** The leader joined with `leadership: "never"`. */
  readonly neverLeads: boolean;
  /** The leader itself wants to leave. */
  readonly isLeaving: boolean;
  readonly maxVoters: number;
  /** This leader's `expect` option, which is probably the number of initial members. */
  readonly expect?: number | undefined;
  /** The number of voters that a restored group needs before it serves. */
  readonly votersNeeded?: number | undefined;
  /**
   * True if the peer may vote, and its state machine can apply everything that the group agreed on. Undefined until
   * both are known.
   */
  isPromotable(peer: PeerId): boolean | undefined;
  /** Undefined in a group without `require`. */
  readonly roles?: Pick<RolePermissions, "refuses"> | undefined;
  /** True while discovery lists the peer. Discovery drops a killed process after about 10 s. */
  isDiscovered(peer: PeerId): boolean;
  /** See `JoinOrder.rankOf`. */
  rankOf(peer: PeerId): number;
  /** See `SwapView`. */
  readonly claims: ReadonlyMap<MemberId, VoteClaim>;
}

/** Members that may be promoted. */
export function candidatesOf({
  others,
  incarnation,
  isPromotable,
}: Pick<GroupView, "others" | "incarnation" | "isPromotable">) {
  return others.filter(({ peer, status }) => {
    return status.incarnation === incarnation && status.canVote && isStaying(status) && isPromotable(peer) === true;
  });
}

/** True if the member can take over from a leader that closes, and then move that leader's vote. */
export function canTakeOver(status: MemberStatus): boolean {
  return status.isClosing === false && !status.isLeaving && !status.neverLeads && !status.isFull && !status.isUnfit;
}

export function diskViewOf({ voters, floor, others, history, votersNeeded, neverLeads }: GroupView): DiskView {
  const mayLead = (seen: GroupView["others"][number]): boolean =>
    !seen.status.neverLeads && voters.includes(memberOf(seen));
  return {
    voters,
    floor,
    volatile: new Set([...voters, ...others.map(memberOf)].filter((member) => history.isVolatile(member))),
    takesAnyVoter: votersNeeded !== undefined || (neverLeads && !others.some(mayLead)),
  };
}

export function memberOf({ peer, status }: { readonly peer: PeerId; readonly status: MemberStatus }): MemberId {
  return memberId(peer, status.storeId);
}
