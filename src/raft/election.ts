import type { Core } from "./core.ts";
import { Leadership } from "./leadership.ts";
import { isBehind } from "./log.ts";
import { Ballot } from "./quorum.ts";
import type { MemberId, PreVoteReply, PreVoteRequest, TimeoutNow, VoteReply, VoteRequest } from "./types.ts";

// Leader election (Raft paper, sections 5.2 and 5.4.1), always preceded by a pre-vote (Ongaro's thesis, section 9.6). A
// member votes based only on its log, even if its configuration does not list it as a voter: it may not have received
// the entry that promotes it yet, and the quorum may need its vote.

/** Checks whether a campaign could succeed before disrupting other members. */
export function beginPreVote(core: Core): void {
  core.becomeFollower(core.term, undefined);
  if (!core.mayCampaign) return;
  core.role = "pre-candidate";
  core.ballot = new Ballot(core.voters);
  for (const voter of core.voters) askForVote(core, voter);
  countPreVote(core, core.self, true);
}

export function beginCampaign(core: Core, { isTransfer }: { isTransfer: boolean }): void {
  core.becomeFollower(core.term, undefined);
  if (!core.mayCampaign) return;
  core.durability.hardState = { term: core.term + 1, votedFor: core.self };
  core.role = "candidate";
  core.ballot = new Ballot(core.voters);
  core.isTransferCampaign = isTransfer;
  core.campaignMs = core.nowMs;
  if (!isTransfer) core.failoverTerm = core.term;
  core.timer.restart();
  for (const voter of core.voters) askForVote(core, voter);
}

/** The voter may have been unreachable when the campaign started. */
export function onVoterReachable(core: Core, voter: MemberId): void {
  if (core.ballot?.hasAnswered(voter) === false && core.voters.includes(voter)) askForVote(core, voter);
}

export function onPreVoteRequest(core: Core, from: MemberId, request: PreVoteRequest): void {
  const isLacking = isBehind(request.last, core.last);
  const granted = request.term > core.term && !isLacking && !isLeaderHeard(core);
  // Remember a candidate that is rejected for its log, because other voters may also lack those entries and elect it.
  if (core.options.neverLeads === true && isLacking && !isLeaderHeard(core)) core.successor = from;
  // A pre-vote promises nothing, so it needs no write.
  core.outbox.send(from, { type: "pre-vote-reply", term: granted ? request.term : core.term, granted });
}

export function onPreVoteReply(core: Core, from: MemberId, reply: PreVoteReply): void {
  if (core.role !== "pre-candidate") return;
  // Only a pre-candidate learns a newer term from a rejection. A late rejection must not depose a leader.
  if (!reply.granted && reply.term > core.term) core.becomeFollower(reply.term, undefined);
  else if (!reply.granted || reply.term === core.term + 1) countPreVote(core, from, reply.granted);
}

/** Called with a term that is not above the current one. */
export function onVoteRequest(core: Core, from: MemberId, request: VoteRequest): void {
  const { term, votedFor } = core.durability.hardState;
  if (request.term === term && !request.isTransfer) core.failoverTerm = term;
  const isFree = votedFor === undefined || votedFor === from;
  const granted = request.term === term && isFree && !isBehind(request.last, core.last);
  if (granted && votedFor === undefined) core.durability.hardState = { term, votedFor: from };
  if (granted) core.timer.restart();
  // A vote lost in a crash could elect two leaders, so the reply waits for the disk. It need not wait for the log: a
  // shorter log, which a crash may leave, would have granted the vote too.
  core.outbox.sendAfterHardState(from, { type: "vote-reply", term, granted });
}

export function onVoteReply(core: Core, from: MemberId, reply: VoteReply): void {
  if (reply.term === core.term) countVote(core, from, reply.granted);
}

/** A candidate's own vote counts like any other, once it is on disk. */
export function onPersisted(core: Core): void {
  if (core.durability.isHardStateDurable) countVote(core, core.self, true);
}

export function onTimeoutNow(core: Core, request: TimeoutNow): void {
  if (core.options.neverLeads === true) return;
  if (request.term === core.term && core.role === "follower") beginCampaign(core, { isTransfer: true });
}

function askForVote(core: Core, voter: MemberId): void {
  if (voter === core.self) return;
  const { term, last, isTransferCampaign: isTransfer } = core;
  if (core.role === "pre-candidate") core.outbox.send(voter, { type: "pre-vote", term: term + 1, last });
  // The request waits only for the new term. If this member crashes later, it campaigns in a higher term, so a late
  // vote is ignored even if its log is shorter by then.
  else core.outbox.sendAfterHardState(voter, { type: "vote", term, last, isTransfer });
}

function countPreVote(core: Core, voter: MemberId, isGranted: boolean): void {
  const result = core.ballot?.record(voter, isGranted);
  if (result === "won") beginCampaign(core, { isTransfer: false });
  else if (result === "lost") core.becomeFollower(core.term, undefined);
}

function countVote(core: Core, voter: MemberId, isGranted: boolean): void {
  if (core.role !== "candidate") return;
  const result = core.ballot?.record(voter, isGranted);
  if (result === "won") becomeLeader(core);
  else if (result === "lost") core.becomeFollower(core.term, undefined);
}

function becomeLeader(core: Core): void {
  core.role = "leader";
  core.leader = core.self;
  core.ballot = undefined;
  if (core.isTransferCampaign) core.formerLeases.onHandOver(core.term);
  core.leadership = new Leadership(core);
  core.leadership.begin();
  if (core.options.neverLeads !== true || core.isLastResort) return;
  core.leadership.transfer(core.successor);
  core.successor = undefined;
}

function isLeaderHeard(core: Core): boolean {
  if (core.role === "leader") return true;
  return core.leader !== undefined && core.leaderSilentTicks < core.options.electionTicksMin;
}
