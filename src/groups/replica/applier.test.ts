import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { clockOf, type Scope } from "../../env/index.ts";
import { DurationHistogram } from "../../metrics/index.ts";
import type { Entry } from "../../raft/index.ts";
import { Applier } from "./applier.ts";
import type { Replica } from "./replica.ts";
import type { Snapshotter } from "./snapshotter.ts";

const entries = (count: number, bytes = 0): Entry[] =>
  Array.from({ length: count }, (_, i) => ({ index: i + 1, term: 1, kind: 0, data: new Uint8Array(bytes) }));

/** An applier whose later slices wait in `later`. `told` has the applied index after each slice. */
function setUp(entryUs = 0) {
  const time = { nowUs: 0 };
  const later: (() => void)[] = [];
  const scope = { after: (_ms: number, callback: () => void) => later.push(callback) } as unknown as Scope;
  const replica = {
    index: 0,
    position: 0,
    apply(entry: Entry) {
      this.index = entry.index;
      time.nowUs += entryUs;
    },
  };
  const told: number[] = [];
  const applier = new Applier({
    clock: clockOf({ monotonicUs: () => time.nowUs, wallMs: () => 0 }),
    replica: replica as unknown as Replica,
    scope,
    snapshotter: { isDue: () => false } as unknown as Snapshotter,
    turns: new DurationHistogram(() => 0),
    onApplied: () => {},
    onDamage: () => {},
    onProgress: () => told.push(replica.index),
  });
  return { applier, replica, later, told, time };
}

test("a few large entries are applied over several event-loop ticks", () => {
  const { applier, later, told } = setUp();
  applier.push(entries(6, 200_000));
  for (const callback of later) callback();
  deepEqual(told, [2, 4, 6]);
});

test("large entries that are committed one by one in the same event-loop tick are spread over several", () => {
  const { applier, replica, later } = setUp();
  for (const entry of entries(6, 200_000)) applier.push([entry]);
  equal(replica.index, 2);
  for (const callback of later) callback();
  equal(replica.index, 6);
});

test("slow entries yield after 4 ms, and get half of the time of an application whose ticks are long", () => {
  const { applier, later, told, time } = setUp(1_000);
  applier.push(entries(1_000));
  for (const applicationMs of [0, 200, 200, 0]) {
    time.nowUs += applicationMs * 1_000;
    later.shift()?.();
  }
  deepEqual(told, [4, 8, 38, 138, 142]);
});

test("a stopped applier applies nothing more, and reports no progress", () => {
  const { applier, replica, later, told } = setUp();
  applier.push(entries(10_000));
  equal(later.length, 1, "the rest waits for its turn");
  const before = replica.index;
  applier.stop();
  for (const callback of later) callback();
  applier.push(entries(1));
  equal(replica.index, before);
  deepEqual(told, [before]);
});
