import { equal } from "node:assert/strict";
import { test } from "node:test";
import type { MemberId } from "../../raft/index.ts";
import { ticks } from "../driver/ticks.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { LeaderTakeover } from "./leader-takeover.ts";

test("a voter waits before it offers to lead, even if another one has no leader at its first tick", () => {
  const voters = ["a", "b", "c"].map((digit) => digit.repeat(96)) as [MemberId, MemberId, MemberId];
  const leader = peerOf(voters[1]);
  const connections = [
    { member: voters[1], status: { leader, isServing: true } },
    { member: voters[2], status: { leader: undefined, isServing: false } },
  ] as MemberConnection[];
  const takeover = new LeaderTakeover({
    self: voters[0],
    connectionOf: (peer) => connections.find(({ member }) => peerOf(member) === peer),
  });
  equal(takeover.wantsToLead(1, leader, voters), false);
  equal(takeover.wantsToLead(ticks(3_000), leader, voters), true);
});
