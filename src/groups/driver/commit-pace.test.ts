import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { clockOf } from "../../env/index.ts";
import type { MemberId, ProgressStatus } from "../../raft/index.ts";
import { CommitPace } from "./commit-pace.ts";

const BOB = "bob" as MemberId;

/** A leader that commits one entry per millisecond, and has sent Bob only the first one before its commit. */
function busyLeader() {
  const raft = { voters: [BOB], commit: 0, durable: 0, progress: () => [] };
  const pace = new CommitPace(clockOf({ wallMs: () => 0, monotonicUs: () => raft.commit * 1_000 }), raft);
  pace.onSent(BOB, 1);
  const keepsUp = (match: number): boolean => pace.keepsUp({ member: BOB, match } as ProgressStatus);
  for (raft.commit = 1; raft.commit < 1_000; raft.commit++) keepsUp(0);
  return { raft, pace, keepsUp };
}

test("a follower keeps up if it lacks only what it may postpone, but not while it catches up", () => {
  const { raft, keepsUp } = busyLeader();
  deepEqual([keepsUp(raft.commit - 100), keepsUp(raft.commit - 400)], [true, false]);
});

test("it may not postpone an entry that it got before the commit", () => {
  const { raft, pace, keepsUp } = busyLeader();
  pace.onSent(BOB, raft.commit + 1);
  raft.commit++;
  equal(keepsUp(raft.commit - 1), false);
});
