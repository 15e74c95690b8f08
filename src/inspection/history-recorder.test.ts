import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { clockOf, LIMITS } from "../env/index.ts";
import { UniqueId } from "../identity/index.ts";
import { HistoryRecorder } from "./history-recorder.ts";

const id = UniqueId.from("orders");

/** An online member in this term, whose last applied entry is from term 1. */
function memberInTerm(term: number) {
  const raftNode = { replica: { index: 7 }, driver: { raft: { termAt: () => 1 } } };
  return { state: "online", position: 0, term, raftNode, stats: { calls: { sumSeconds: 0, buckets: [] } } };
}

test("neither a replay nor the commands that a member missed count as writes", () => {
  let nowMs = 0;
  const history = new HistoryRecorder(clockOf({ wallMs: () => nowMs, monotonicUs: () => nowMs * 1_000 }));
  const member = memberInTerm(2);
  const rateAfter = (change: object): number | undefined => {
    history.record([{ id, member }] as never);
    Object.assign(member, change);
    nowMs += 5_000;
    return history.perSecond(id, member);
  };
  equal(rateAfter({ position: 1_500 }), undefined);
  member.raftNode.driver.raft.termAt = () => 2;
  equal(rateAfter({ state: "no-quorum" }), 0);
  equal(rateAfter({ state: "online", position: 3_000 }), undefined);
  equal(rateAfter({ position: 3_050 }), 10);
  deepEqual(
    history.of(id).map(({ position }) => position),
    [1_500, 1_500, 3_000],
  );
});

test("the history of a group has its last points, the oldest first, and a rate", () => {
  let nowMs = 0;
  const history = new HistoryRecorder(clockOf({ wallMs: () => nowMs, monotonicUs: () => nowMs * 1_000 }));
  const calls = { sumSeconds: 0, buckets: [[Number.POSITIVE_INFINITY, 0]] };
  const member = { ...memberInTerm(1), stats: { calls } };
  const note = (): void => history.record([{ id, member }] as never);
  deepEqual([history.of(id), history.perSecond(id, member)], [[], undefined]);
  for (let count = 1; count <= LIMITS.historyPointsMax + 20; count++) {
    nowMs += 5_000;
    member.position += 50;
    // Two calls of 10 ms come before each second point.
    if (count % 2 === 0) {
      calls.sumSeconds += 0.02;
      calls.buckets = [[Number.POSITIVE_INFINITY, count]];
    }
    note();
  }
  const points = history.of(id);
  equal(points.length, LIMITS.historyPointsMax);
  deepEqual(points[0], { atMs: 21 * 5_000, position: 21 * 50, calls: 20, callsMs: 200 });
  deepEqual(points.at(-1), { atMs: nowMs, position: member.position, calls: 200, callsMs: 2_000 });
  equal(history.perSecond(id, member), 10);
  Object.assign(member, { incarnation: "recovered", position: 1e15 });
  equal(history.perSecond(id, member), undefined);
  note();
  equal(history.of(id).length, 1);
  // The member loads its state again.
  Object.assign(member, { state: "offline", position: 0 });
  note();
  Object.assign(member, { state: "online", position: 1e15 + 50 });
  nowMs += 5_000;
  deepEqual([history.of(id).length, history.perSecond(id, member)], [1, 10]);
  history.record([]);
  deepEqual(history.of(id), []);
});
