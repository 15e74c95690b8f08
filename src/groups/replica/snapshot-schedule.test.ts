import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Entry } from "../../raft/index.ts";
import type { SnapshotHead } from "../../storage/index.ts";
import { SnapshotSchedule } from "./snapshot-schedule.ts";

const MiB = 2 ** 20;

function setUp(snapshotBytes: number, everyEntries?: number, file?: { bytes: number }) {
  const world = { nowUs: 0, isFull: false };
  const storage = { snapshot: { bytes: snapshotBytes } as SnapshotHead, spareBytes: undefined as number | undefined };
  const replica = { stateBytes: 0 };
  const env = { clock: { monotonicUs: () => world.nowUs } };
  const schedule = new SnapshotSchedule({ env, storage, replica, file, everyEntries, isDiskFull: () => world.isFull });
  /** Counts entries, and returns the indexes at which a snapshot was due. */
  const apply = (entryBytes: number, last: number, { first = 1, skips = false } = {}): number[] => {
    const data = new Uint8Array(entryBytes);
    const due: number[] = [];
    for (let index = first; index <= last; index++) {
      const mayBeDue = schedule.mayBeDue(index, entryBytes);
      if (!schedule.count({ index, data } as Entry)) continue;
      ok(mayBeDue, "a shared batch must end at a snapshot");
      due.push(index);
      if (skips) continue;
      schedule.onStarted();
      schedule.onEnded(true);
    }
    return due;
  };
  return { world, storage, replica, schedule, apply };
}

test("the data between snapshots follows the state from 4 to 64 MiB, and then half of the last snapshot", () => {
  deepEqual(setUp(0).apply(MiB, 10), [4, 8]);
  deepEqual(setUp(10 * MiB).apply(MiB, 40), [16, 32]);
  deepEqual(setUp(100 * MiB).apply(MiB, 140), [64, 128]);
  deepEqual(setUp(500 * MiB).apply(MiB, 600), [256, 512]);
  const collections = setUp(MiB);
  collections.replica.stateBytes = 5 * MiB;
  deepEqual(collections.apply(MiB, 20), [8, 16]);
});

test("small entries are counted, and their interval grows with the last snapshot", () => {
  deepEqual(setUp(MiB).apply(128, 40_000), [16_384, 32_768]);
  deepEqual(setUp(20 * MiB).apply(128, 140_000), [65_536, 131_072]);
  deepEqual(setUp(9 * MiB).apply(128, 100_000, { first: 20_000 }), [32_768, 65_536, 98_304]);
});

test("members with different sizes of state, and those of 0.4.0, have snapshots in common", () => {
  const due = (snapshotBytes: number, everyEntries?: number) =>
    setUp(snapshotBytes, everyEntries).apply(50_021, 40_000);
  const small = due(MiB);
  // With a small state, 0.4.0 has the schedule of this setting.
  for (const other of [due(5 * MiB), due(MiB, 16_384)]) {
    ok(other.length > 20);
    deepEqual(
      other.filter((index) => !small.includes(index)),
      [],
    );
  }
});

test("an interval that the user has set does not depend on the state", () => {
  for (const snapshotBytes of [0, 500 * MiB]) {
    deepEqual(setUp(snapshotBytes, 16_384).apply(128, 40_000), [16_384, 32_768]);
    deepEqual(setUp(snapshotBytes, 16_384).apply(MiB, 140), [64, 128]);
    equal(setUp(snapshotBytes, 16_384).schedule.keptBytes, 64 * MiB);
  }
});

test("a skipped snapshot stays due, and a failed one is repeated after a growing delay", () => {
  const { world, schedule, apply } = setUp(0);
  deepEqual(apply(MiB / 2, 12, { skips: true }), [8, 10, 12]);
  for (const delayUs of [1_000_000, 2_000_000]) {
    schedule.onStarted();
    schedule.onEnded(false);
    world.nowUs += delayUs - 1;
    equal(schedule.isOverdue, false);
    world.nowUs++;
    equal(schedule.isOverdue, true);
  }
});

test("a disk that runs short brings snapshots forward, whatever the interval", () => {
  const { world, storage, schedule, apply } = setUp(8 * MiB, 1_000);
  storage.spareBytes = 17 * MiB;
  deepEqual(apply(MiB, 5), [2, 4]);
  equal(schedule.isOverdue, false);
  world.isFull = true;
  equal(schedule.isOverdue, true);
});

test("the log of a state with a file follows that file's size, and is kept for as long as a freeze lasts", () => {
  deepEqual(setUp(100, undefined, { bytes: 10 * MiB }).apply(MiB, 40), [16, 32]);
  const { storage, schedule, apply } = setUp(100, undefined, { bytes: 4_000 * MiB });
  deepEqual(apply(100, 40_000), [], "the number of entries does not count");
  equal(schedule.keptBytes, 64 * MiB);
  equal(schedule.pinnedBytesMax, (64 + 256) * MiB);
  storage.spareBytes = 152 * MiB;
  equal(schedule.diskSpace, "ample", "a snapshot is no copy of the file");
  storage.spareBytes = 151 * MiB;
  equal(schedule.diskSpace, "short", "the longest log would take the reserve of the file");
});
