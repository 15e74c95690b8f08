import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import {
  type AppendRequest,
  type Entry,
  type Envelope,
  type Input,
  type MemberId,
  Raft,
  type RaftMessage,
  type RaftOptions,
  type Ready,
} from "./index.ts";

const [ada, bob, cyd] = ["ada", "bob", "cyd"] as MemberId[] as [MemberId, MemberId, MemberId];
const VOTERS = [ada, bob, cyd];
const COMMAND = 20;

function raft(options: Partial<RaftOptions>): Raft {
  return new Raft({
    self: ada,
    hardState: { term: 1, votedFor: undefined },
    entries: [],
    snapshot: { index: 5, term: 1, voters: VOTERS },
    base: { index: 5, term: 1 },
    votersOf: () => undefined,
    electionTicks: 10,
    electionTicksMin: 10,
    heartbeatTicks: 2,
    appendBytesMax: 1_000_000,
    appendEntriesMax: 100,
    inflightBytesMax: 1_000_000,
    ...options,
  });
}

/** With the vote of cyd, who then has all of its log. */
function elect(member: Raft, nowMs: number): void {
  const step = (...inputs: Input[]): void => {
    const { persist } = member.step([{ type: "time", nowMs }, ...inputs]);
    if (persist !== undefined) step({ type: "persisted", writeId: persist.writeId });
  };
  step({ type: "campaign", electionTicks: 10 });
  const term = member.status().term + 1;
  step({ type: "message", from: cyd, message: { type: "pre-vote-reply", term, granted: true } });
  step({ type: "message", from: cyd, message: { type: "vote-reply", term, granted: true } });
  equal(member.role, "leader");
  const { index } = member.last;
  step({
    type: "message",
    from: cyd,
    message: { type: "append-reply", term, round: 1, conflict: undefined, index },
  });
  equal(member.commit, index);
}

it("a leader whose log begins after its predecessor's first entry knows the length of that one's lease", () => {
  const former = raft({ leaseMs: 10_000 });
  elect(former, 0);
  const { commit } = former;
  former.step([{ type: "compact", snapshot: commit, upTo: commit }]);
  const propose = (): void =>
    void former.step([{ type: "propose", entries: [{ kind: COMMAND, data: new Uint8Array(1) }] }]);
  propose();
  const entries: readonly Entry[] = former.entriesFrom(commit + 1, former.last.index, 1_000);
  propose();
  equal(former.last.index, commit + entries.length + 1, "it is told once for each snapshot");

  // Restarted with another tuning, from that snapshot and what came after it.
  const place = { index: commit, term: 2 };
  const next = raft({
    self: bob,
    leaseMs: 100,
    hardState: { term: 2, votedFor: ada },
    snapshot: { ...place, voters: VOTERS },
    base: place,
    entries,
  });
  elect(next, 5_000);
  const { lease } = next;
  ok(lease !== undefined && lease.fromMs >= 15_000, `from ${lease?.fromMs}`);
});

it("a heartbeat reply extends the lease from the start of its round, and confirms no read", () => {
  const leader = raft({ leaseMs: 1_000 });
  elect(leader, 0);
  const { send } = leader.step([
    { type: "time", nowMs: 400 },
    { type: "read", id: 1 },
  ]);
  const { term, round } = (send.findLast(({ to }) => to === cyd) as Envelope<AppendRequest>).message;
  const receive = (message: RaftMessage): Ready =>
    leader.step([
      { type: "time", nowMs: 900 },
      { type: "message", from: cyd, message },
    ]);
  receive({ type: "heartbeat-reply", term: term - 1, round });
  receive({ type: "heartbeat-reply", term, round: round + 10 });
  equal(leader.lease?.untilMs, 1_000, "neither an older term nor a round that was never sent counts");
  equal(receive({ type: "heartbeat-reply", term, round }).reads.length, 0);
  equal(leader.lease?.untilMs, 1_400);
  equal(receive({ type: "append-reply", term, round, conflict: undefined, index: leader.commit }).reads.length, 1);
});

it("a member that is in a later term does not answer a heartbeat", () => {
  const follower = raft({ hardState: { term: 3, votedFor: cyd } });
  const repliesTo = (term: number): RaftMessage[] =>
    follower
      .step([{ type: "message", from: bob, message: { type: "heartbeat", term, round: 7 } }])
      .send.map(({ message }) => message);
  deepEqual(repliesTo(2), []);
  deepEqual(repliesTo(3), [{ type: "heartbeat-reply", term: 3, round: 7 }]);
});

it("entries of a probe are not sent again if the next heartbeat is answered before they are stored", () => {
  const leader = raft({});
  elect(leader, 0);
  const { commit: index, term } = leader;
  leader.step([{ type: "propose", entries: [{ kind: COMMAND, data: new Uint8Array(1) }] }]);
  const appendsOf = ({ send }: Ready): AppendRequest[] =>
    send.filter(({ to }) => to === cyd).map(({ message }) => message as AppendRequest);
  const [probe] = appendsOf(leader.step([{ type: "link-opened", peer: cyd }]));
  equal(probe?.entries.length, 1);
  const [heartbeat] = appendsOf(leader.step([{ type: "tick", count: 2, electionTicks: 10 }]));
  const reply = { type: "append-reply", term, round: heartbeat?.round ?? 0, conflict: undefined, index } as const;
  const later = appendsOf(leader.step([{ type: "message", from: cyd, message: reply }]));
  equal(later.flatMap(({ entries }) => entries).length, 0);
});
