import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { clockOf } from "../../env/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { Timing } from "../driver/raft-driver.ts";
import { TICK_MS } from "../driver/ticks.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { DiagnosedNode } from "./diagnosed-member.ts";
import { UnresponsiveVoters } from "./unresponsive-voters.ts";

const BOB = "bob" as MemberId;
const TIMING = { heartbeatIntervalMs: 150, electionTimeoutMs: 1_000, electionFactor: 1 } as Timing;

/**
 * The seconds in which a leader takes the voter for silent.
 *
 * @param answers - the seconds in which it answered
 */
function silentSeconds(answers: readonly number[], until: number): readonly number[] {
  let second = 0;
  const voters = new UnresponsiveVoters(clockOf({ monotonicUs: () => second * 1_000_000, wallMs: () => 0 }), TIMING);
  const found: number[] = [];
  for (; second <= until; second++) {
    const last = answers.filter((answer) => answer <= second).at(-1) ?? 0;
    const progress = () => [{ member: BOB, silentTicks: ((second - last) * 1_000) / TICK_MS }];
    const raftNode = { isLeader: true, voters: [BOB], driver: { raft: { progress } } } as unknown as DiagnosedNode;
    voters.refresh(raftNode, [{ member: BOB, link: { receivedBytes: 0 } } as MemberConnection]);
    if (voters.has(BOB)) found.push(second);
  }
  return found;
}

test("a voter that answers each second and then freezes is silent after two seconds", () => {
  deepEqual(silentSeconds([1, 2, 3, 4, 5], 9), [8, 9]);
});

test("a voter on a slow link is mistaken for unresponsive at most once", () => {
  deepEqual(silentSeconds([1, 5, 9, 13, 17, 21], 23), [4]);
});
