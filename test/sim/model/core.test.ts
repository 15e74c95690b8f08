// The quick part of the explorer. `core.full.test.ts` has the rest.
import { deepEqual } from "node:assert/strict";
import { describe, it } from "node:test";
// @ts-expect-error: a plain script has no types
import { mutationNames, readMutation } from "../../../scripts/mutation-files.mjs";
import { assertBroken, assertCorrect, type Finding } from "./core-checks.ts";
import { SCENARIOS, SMALL_SCENARIOS } from "./core-scenarios.ts";
import { openCore, openMutatedCore } from "./open-core.ts";

const SMALL_STATES_MAX = 25_000;

describe("the core keeps every invariant", () => {
  const Core = openCore();
  for (const [title, scenario] of Object.entries(SMALL_SCENARIOS))
    it(title, (t) => assertCorrect(t, Core, scenario, SMALL_STATES_MAX));
});

/** By what the explorer finds: each mutation, and a scenario that catches it. */
const CAUGHT: { readonly [F in Finding]?: Readonly<Record<string, keyof typeof SCENARIOS>> } = {
  "an assertion fails": { "deposed-leader-stops-member": "a deposed leader reaches a member that fetches" },
  "a term has two leaders": {
    "forgotten-vote": "two candidates and a crash",
    "reachable-quorum": "two candidates and a crash",
  },
  "logs do not match": { "snapshot-end-not-compared": "a deposed leader reaches a member that installs a snapshot" },
  "a leader lacks a committed entry": {
    "change-before-own-commit": "a new leader changes the voters",
    "old-term-commit": "an entry of an earlier term",
    "overlapping-changes": "two changes",
    "own-disk-ignored": "slow disks, a restart and an election",
    "removed-voter-counts": "a write after a removal",
    "reply-of-old-term-counts": "a reply outlives its term",
    "transfer-to-a-laggard": "a transfer to a follower that is behind",
    "truncation-stays-durable": "a slow disk replaces entries",
    "two-voters-at-once": "two voters are replaced at once",
    "vouched-earlier-term": "figure 8 on slow disks",
    "vouched-with-five-voters": "five voters and any election",
    "vouched-without-follower-disk": "slow disks, a restart and an election",
    "vouched-without-leader-disk": "slow disks, a restart and an election",
  },
  "an entry is in neither the log nor the snapshot": {
    "compaction-off-by-one": "a change, a snapshot and a new leader",
  },
  "the voters are not those of the log": {
    "configuration-at-commit": "two changes",
    "restored-voters-forgotten": "a change, a snapshot and a new leader",
    "snapshot-of-later-voters": "a change, a snapshot and a new leader",
    "truncated-configuration": "a change, a snapshot and a new leader",
  },
  "a stale read": {
    "read-before-own-commit": "a new leader reads",
    "read-confirmed-by-two": "five voters",
    "unconfirmed-read": "five voters",
    "vouched-read-not-awaited": "a read and a restart",
    "vouched-read-old-reply": "a read and a restart",
    "vouched-read-short-reply": "a probe waits for a slow disk",
  },
  "two leases": {
    "heartbeat-of-old-term-answered": "a heartbeat overtakes its append",
    "lease-after-failed-hand-over": "a transfer times out",
    "lease-at-once": "time passes during a round",
    "lease-before-own-commit": "a lease and the first entry",
    "lease-by-own-timeout": "leases of different lengths",
    "lease-compacted-by-sole-voter": "a new leader becomes the only voter",
    "lease-forgotten-at-restart": "leases of different lengths",
    "lease-forgotten-by-sole-voter": "a new leader becomes the only voter",
    "lease-from-answer": "time passes during a round",
    "lease-hidden-by-snapshot": "a lease, snapshots, a restart and a transfer",
    "lease-kept-at-hand-over": "a transfer",
  },
  "a healthy store counts as rolled back": { "late-rejection-is-rollback": "lost, late and repeated messages" },
  "the goal is out of reach": {
    "election-left-to-others": "all restart from snapshots",
    "lost-entries-unnoticed": "a store is rolled back",
    "sole-voter-waits-for-itself": "a sole voter restarts",
  },
};

describe("the explorer catches the mutations of src/raft", () => {
  it("each has a scenario", () => {
    const isOfRaft = (name: string): boolean =>
      readMutation(name).changes.some(({ file }: { file: string }) => file.startsWith("src/raft/"));
    deepEqual(Object.values(CAUGHT).flatMap(Object.keys).sort(), mutationNames().filter(isOfRaft).sort());
  });

  for (const [kind, mutations] of Object.entries(CAUGHT)) {
    for (const [mutation, title] of Object.entries(mutations))
      it(`${mutation}: ${kind}`, async (t) =>
        assertBroken(t, await openMutatedCore(mutation), SCENARIOS[title], kind as Finding));
  }
});
