import { equal } from "node:assert/strict";
import { test } from "node:test";
import { OnlineTracker } from "./online-tracker.ts";

test("a member that has led since its start has no replay to wait for as a follower", () => {
  const node = {
    isSound: true,
    isLeader: true,
    isServing: true,
    role: "voter",
    leader: "bob",
    term: 1,
    replica: { isOpen: true, index: 1 },
    driver: { raft: { termAt: () => 1 } },
  };
  const context = { runtime: {}, connections: { get: () => ({ status: { isServing: true } }) } };
  const tracker = new OnlineTracker(context as never, node as never, () => ({ source: undefined, isCaughtUp: false }));
  tracker.onElected(1, 1);
  equal(tracker.isOnline, true);
  Object.assign(node, { isLeader: false, isServing: false, term: 2 });
  tracker.onAppend(2, 1);
  equal(tracker.isOnline, true);
});
