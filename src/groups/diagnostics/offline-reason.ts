import { type ProblemCode, utcText } from "../../env/index.ts";
import type { CatchUpState } from "./catch-up-state.ts";
import { reconnectedText } from "./dropping-links.ts";
import type { Resemblance } from "./replaced-voters.ts";

/** A voter that this member is not connected to, as messages name it. */
export interface MissingVoter {
  /** Name and address, as far as they are known. */
  readonly who: string;
  /** The wall-clock time of the last contact. Undefined if there was none. */
  readonly heardMs: number | undefined;
  /** Set if a new node has taken its place. */
  readonly newNodeHas?: Resemblance | undefined;
}

/** A different incarnation of the group that serves, while this member's has no quorum. */
export interface ServingRival {
  /** One of its members, as messages name it. */
  readonly who: string;
  /** The other incarnation was restored or recovered. Otherwise it started empty. */
  readonly hasState: boolean;
  /** This member's incarnation. */
  readonly own: string;
}

export interface OfflineView {
  readonly group: string;
  /** The number of members needed to form the group. Undefined for an observer. */
  readonly expect: number | undefined;
  /** Undefined while there is no group yet, and for an observer, which does not know the voters. */
  readonly voters: { readonly count: number; readonly missing: readonly MissingVoter[] } | undefined;
  /** The missing voters kept their data in memory, so a restart does not bring them back. Default: false. */
  readonly isInMemory?: boolean;
  /** The missing voters are running, but have not joined the group. Default: false. */
  readonly isDormant?: boolean;
  readonly rival?: ServingRival | undefined;
  /** This member could not restore its backup, because another node still has the group. Default: false. */
  readonly isRestoreBlocked?: boolean;
  /** The voters that a quorum needs are running without their stores, which were not found damaged. Default: false. */
  readonly mayBeDiscarded?: boolean;
  /** Each missing voter has reconnected several times lately, so it is running. Default: false. */
  readonly areLinksDropping?: boolean;
  /** The number of connected members that can vote. */
  readonly members: number;
  /** This member may not vote, so it does not count toward `expect`. Default: false. */
  readonly isUnfit?: boolean;
  /** A connected member may not form the group. Default: false. */
  readonly hasNeverForming?: boolean;
  /** The number of other members that can vote, as discovery knows them. */
  readonly known: number;
  /** `bootstrap` has not led to any node yet, and may still do so. Default: false. */
  readonly isSearching?: boolean;
  /** Discovery knows no other node, in any group. Default: false. */
  readonly hasNoPeers?: boolean;
  /** Another node uses this node's identity, so the missing voters may be serving with that node. Default: false. */
  readonly isDuplicated?: boolean;
  /** This member has caught up with a leader, so only a call is waiting. Default: false. */
  readonly isOnline?: boolean;
  /** The missing voters may have been replaced, and the leader was lost only just now. Default: false. */
  readonly mayBeElecting?: boolean;
  /** This observer is connected to a voter, or to a member that follows one. Default: false. */
  readonly followsVoter?: boolean;
}

export interface OfflineReason {
  readonly code: ProblemCode;
  /** The cause and the remedy. Errors and the log use the same words. */
  readonly text: string;
  /** The group works, and this member needs only time. Default: false. */
  readonly isCatchingUp?: boolean;
}

/** The steps that drop an incarnation of a group. For one in memory, stopping the members destroys the only copy. */
export const HOW_TO_DISCARD =
  "stop all its members, run `mosaik discard` on each one that has a data directory, and start them again. That loses its writes, so first back it up or copy what you need";

const NEVER_FORMING = ". Members whose `formation` forbids them to form the group do not count";
const NO_PEERS = "no other node is reachable: check `bootstrap`, or start the others with the same `secret`";
const DUPLICATED = "another node uses this identity: stop the copy";
const UNANSWERED =
  "has not answered: it may be overloaded or unreachable, or waiting for a write that no majority can store";
const LEADERLESS = "has no leader that serves: if this persists, check the problems of its voters";
const FIX_IN_MEMORY =
  "they were in-memory, so a restart does not bring them back: if they have exited, keep the other members running, and run `mosaik recover`, which loses the writes that only the exited ones had";
/** An unreachable voter may be running behind a partition or with an empty disk, where a restart does not help. */
const FIX_ON_DISK =
  "start those that are down, scaling up if need be, and check the network to those that are running. If they or their disks are permanently lost, run `mosaik recover` on exactly one node, which loses the writes that only they had";
const WRONG_DATA_DIR =
  "a voter that comes back as a new node has most likely started with a wrong or empty data directory: check its `dataDir` and its volume, and restart it";
const DISCARD_EVERYWHERE = "stop all nodes, run `mosaik discard` for this group on each";
const FIX_BLOCKED_RESTORE = `a node still has the old group, so the backup was not restored: ${DISCARD_EVERYWHERE}, and run \`mosaik restore\` again`;
const FIX_WITHOUT_STORES = `voters have restarted without their data. If their data directory is wrong or not mounted, correct that. If you discarded the data, a node still has the old group: ${DISCARD_EVERYWHERE}, and repeat any \`mosaik restore\`. If it was lost, run \`mosaik recover\` on exactly one node, which loses the writes that only those voters had`;

/** Explains why the group has no leader, as far as this member knows. */
export function whyOffline(view: OfflineView): OfflineReason {
  const { group, expect, voters, members, known, isUnfit, isSearching } = view;
  const name = `\`${group}\``;
  const refused =
    known > members ? `; ${known - members} more discovered but not connected: see the log for the reason` : "";
  if (voters?.count === 0)
    return {
      code: "waiting",
      text: `this member has joined group ${name}, but no reachable member has its first log entry yet`,
    };
  if (voters !== undefined) {
    const { count, missing } = voters;
    const seen = count - missing.length;
    const needed = majorityOf(count);
    if (seen >= needed && view.isOnline === true)
      return { code: "waiting", text: `the leader of group ${name} ${UNANSWERED}` };
    if (seen >= needed || view.mayBeElecting === true)
      return { code: "waiting", text: `group ${name} is electing a leader` };
    if (view.isDuplicated === true)
      return { code: "no-quorum", text: `this member cannot reach a quorum of group ${name}, because ${DUPLICATED}` };
    const lost = `group ${name} has no quorum: ${seen} of ${count} voters reachable, ${needed} needed`;
    const fix = adviceWithoutQuorum(view);
    return { code: "no-quorum", text: `${lost}. Missing: ${missing.map(silence).sort().join(", ")}; ${fix}` };
  }
  if (view.followsVoter === true) {
    const cause = view.isOnline === true ? `the leader of group ${name} ${UNANSWERED}` : `group ${name} ${LEADERLESS}`;
    return { code: "waiting", text: cause };
  }
  if (expect === undefined) return { code: "waiting", text: `no voter of group ${name} is connected${refused}` };
  const initialMembers = members + (isUnfit === true ? 0 : 1);
  if (expect === 1 && initialMembers === 1 && isSearching === true)
    return {
      code: "waiting",
      text: `group ${name} may already exist on another node, so this node waits for an answer from \`bootstrap\``,
    };
  if (initialMembers >= expect) return { code: "waiting", text: `group ${name} has enough members and is forming` };
  const waits = `group ${name} is waiting for its initial members: ${initialMembers} of ${expect} connected (\`expect\`)${refused}`;
  if (isUnfit === true)
    return {
      code: "waiting",
      text: `${waits}; \`require.vote\` has not admitted this node, so start members that are allowed to vote`,
    };
  if (view.hasNoPeers === true && members === 0) return { code: "waiting", text: `${NO_PEERS}; ${waits}` };
  return {
    code: "waiting",
    text: `${waits}; start the others with the same \`bootstrap\` and \`secret\`${view.hasNeverForming === true ? NEVER_FORMING : ""}`,
  };
}

/** @param leader - as messages name it */
export function catchingUp(
  group: string,
  leader: string,
  { applied, goal, needsSnapshot }: CatchUpState,
): OfflineReason {
  const entries = applied < goal ? `, and has applied ${applied} of ${goal} log entries` : "";
  const progress = needsSnapshot ? ", and is copying a snapshot" : entries;
  const text = `this member is catching up with group \`${group}\`, whose leader is ${leader}${progress}`;
  return { code: "waiting", text, isCatchingUp: true };
}

function adviceWithoutQuorum(view: OfflineView): string {
  const { rival, voters, isInMemory, isDormant, isRestoreBlocked, mayBeDiscarded } = view;
  if (rival === undefined) {
    if (isDormant === true) return "they are running without this group: deploy a release that joins it";
    if (isRestoreBlocked === true) return FIX_BLOCKED_RESTORE;
    if (voters?.missing.some(({ newNodeHas }) => newNodeHas !== undefined))
      return `${WRONG_DATA_DIR}. If that does not help, ${FIX_ON_DISK}`;
    if (view.areLinksDropping === true) return "their links keep dropping, so check the network to them and its MTU";
    if (isInMemory === true) return FIX_IN_MEMORY;
    return mayBeDiscarded === true ? FIX_WITHOUT_STORES : FIX_ON_DISK;
  }
  const serves = `${rival.who} serves a different incarnation of the group`;
  const rejoin = `drop this member's incarnation (${rival.own}): ${HOW_TO_DISCARD}`;
  if (rival.hasState) return `${serves}, which was restored or recovered, so ${rejoin}`;
  const backUp = "back this member up first (`mosaik backup`), because it may have the only copy of its data";
  return `${serves}, which started empty: ${backUp}. Then restore that backup, or ${rejoin}`;
}

/** Unresponsive voters may only be partitioned away, so only an operator can decide that their group is gone. */
export function heldByObserver(group: string): OfflineReason {
  const cause = `no voter of group \`${group}\` is reachable, and the new members cannot form it again because an observer still follows the old voters`;
  const fix =
    "restore the connection to those voters. If they were in-memory and have exited, stop all observers until the new members are online";
  return { code: "no-quorum", text: `${cause}: ${fix}` };
}

/** The message for a group that has lost a voter but still has a quorum. */
export function voterLost(
  group: string,
  count: number,
  missing: readonly MissingVoter[],
  one: MissingVoter & { readonly reconnections?: number },
): string {
  const seen = count - missing.length;
  const left = seen - majorityOf(count);
  const more = left === 0 ? "one more failure would stop group" : `${left + 1} more failures would stop group`;
  const what = `voter ${silence(one)}; ${more} \`${group}\``;
  const { reconnections = 0 } = one;
  if (reconnections > 1) return `${what}. It ${reconnectedText(reconnections)}, so check the network to it and its MTU`;
  // With one of three voters lost, both others are needed even after it is removed.
  const isWorthRemoving = seen - majorityOf(seen) > left;
  const remove = isWorthRemoving
    ? ". If it is permanently lost and cannot be replaced, remove it with `mosaik remove`"
    : "";
  const fix =
    one.newNodeHas === undefined
      ? "Restart it or start a replacement"
      : `Unless you are replacing it, ${WRONG_DATA_DIR}`;
  return `${what}. ${fix}${remove}`;
}

function silence({ who, heardMs, newNodeHas }: MissingVoter): string {
  const since = heardMs === undefined ? "has not been seen yet" : `has been unreachable since ${utcText(heardMs)}`;
  return `${who} ${since}${newNodeHas === undefined ? "" : ` (a new node has its ${newNodeHas})`}`;
}

function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}
