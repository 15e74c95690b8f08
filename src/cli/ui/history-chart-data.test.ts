import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import type { ReceivedReport } from "../../inspection/index.ts";
import { HistoryCache, type Point } from "./history-cache.ts";
import { type PageHistory, pageHistoryOf } from "./history-chart-data.ts";

/** A multiple of the step, so that the points below are at its ends. */
const NOW_MS = 1_800_000_000_000;
const STEP_MS = 5_000;
const ORDERS = { id: "1", name: "orders" };

/** Points that end `ago` steps before now, with what came in each step. */
function points(steps: readonly (readonly [writes: number, calls?: number, callsMs?: number])[], ago = 0, from = 0) {
  const sum: Point = { atMs: NOW_MS - (steps.length + ago) * STEP_MS, position: from, calls: 0, callsMs: 0 };
  return steps.reduce(
    (all, [writes, calls = 0, callsMs = 0]) => {
      const last = all.at(-1) as Point;
      const next = { position: last.position + writes, calls: last.calls + calls, callsMs: last.callsMs + callsMs };
      all.push({ atMs: last.atMs + STEP_MS, ...next });
      return all;
    },
    [sum],
  );
}

function historyOf(...nodes: readonly (readonly Point[])[]): PageHistory | undefined {
  return pageHistoryOf([ORDERS], () => nodes, NOW_MS);
}

describe("the history on the page", () => {
  it("keeps a group with a problem, although twelve others wrote more", () => {
    const groups = Array.from({ length: 13 }, (_, at) => ({ id: `${at}`, name: `group-${at}` }));
    const history = pageHistoryOf(groups, (id) => [points([[Number(id) + 1]])], NOW_MS, new Set(["group-0"]));
    const names = history?.groups.map(({ name }) => name) ?? [];
    deepEqual([names.includes("group-0"), names.includes("group-1"), history?.leftOut], [true, false, 1]);
  });

  it("has the writes of the member that is furthest, and the delay of all calls", () => {
    const leader = points([[50, 10, 20], [100], [0]]);
    // The follower missed commands, and catches up at the end.
    const follower = points([[0, 30, 180], [0], [150]]);
    const history = historyOf(follower, leader);
    equal(history?.fromMs, NOW_MS - 3 * STEP_MS);
    deepEqual(history?.groups, [{ name: "orders", writes: [10, 20, 0], callMs: [5, null, null] }]);
  });

  it("does not take the new position of a recovered group for writes", () => {
    const recovered = points([[50], [50], [1.8e15], [50], [50]]);
    deepEqual(historyOf(recovered)?.groups[0]?.writes, [10, 10, null, 10, 10]);
    const between = recovered.map((point) => ({ ...point, atMs: point.atMs - 2_000 }));
    deepEqual(new Set(historyOf(between)?.groups[0]?.writes), new Set([10, null]));
  });

  it("is joined from points that nodes noted at different times", () => {
    const later = points([[50], [50], [50], [50]]).map((point) => ({ ...point, atMs: point.atMs + 2_000 }));
    deepEqual(historyOf(later)?.groups[0]?.writes, [10, 10, 10]);
  });

  it("leaves gaps without data, and fills in a restarted node from the others", () => {
    const before = points([[50, 5, 5], [50]], 6);
    const after = points([[5], [5, 1, 9]], 0, 1_000);
    const alone = historyOf([...before, ...after])?.groups[0];
    deepEqual(alone?.writes, [10, 10, null, null, null, null, 1, 1]);
    deepEqual(alone?.callMs, [1, null, null, null, null, null, null, 9]);
    const other = points(Array.from({ length: 8 }, () => [20]));
    deepEqual(historyOf([...before, ...after], other)?.groups[0]?.writes.slice(2, 6), [4, 4, 4, 4]);
  });

  it("has the groups that write most, and none that is idle", () => {
    const groups = Array.from({ length: 30 }, (_, at) => ({ id: `${at}`, name: `group-${at + 10}` }));
    const history = pageHistoryOf(groups, (id) => [points([[Number(id) * 5]])], NOW_MS);
    deepEqual([history?.groups.length, history?.groups[0]?.name, history?.leftOut], [12, "group-28", 17]);
    equal(historyOf(points([[0], [0]])), undefined);
    equal(historyOf(), undefined);
  });
});

describe("the remembered history", () => {
  const told = (id: string, aheadMs: number, steps: readonly Point[]): ReceivedReport => {
    const shifted = steps.map((point) => ({ ...point, atMs: point.atMs - aheadMs }));
    const history = [{ group: ORDERS.id, points: shifted }];
    return { id, atMs: NOW_MS - aheadMs, receivedMs: NOW_MS, history } as unknown as ReceivedReport;
  };

  it("asks a node only for what it has not sent, and converts its times to this host's clock", () => {
    const remembered = new HistoryCache();
    const [first, ...rest] = points([[5], [5]]) as [Point, Point, Point];
    equal(remembered.sinceMs("ada"), 0);
    remembered.add([told("ada", 60_000, [first])], NOW_MS);
    equal(remembered.sinceMs("ada"), first.atMs - 60_000);
    remembered.add([told("ada", 60_000, rest)], NOW_MS);
    deepEqual(remembered.of(ORDERS.id), [[first, ...rest]]);
  });

  it("keeps a node's history for 15 minutes after it exits", () => {
    const remembered = new HistoryCache();
    remembered.add([told("ada", 0, points([[5]]))], NOW_MS);
    remembered.add([], NOW_MS + 14 * 60_000);
    equal(remembered.of(ORDERS.id).length, 1);
    remembered.add([], NOW_MS + 16 * 60_000);
    deepEqual([remembered.of(ORDERS.id), remembered.sinceMs("ada")], [[], 0]);
  });
});
