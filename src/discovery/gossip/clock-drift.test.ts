import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { entryOf, idOf } from "../../../test/features/discovery/fixtures.ts";
import { clockOf, Problems, silentLogger, VirtualWorld } from "../../env/index.ts";
import type { Link } from "../../wire/index.ts";
import type { PeerEntry } from "../catalog/types.ts";
import { ClockDrift } from "./clock-drift.ts";

test("an entry that was refused for its clock does not end the problem; a new one signed at our time does", async () => {
  const world = new VirtualWorld({ seed: 1 });
  const env = world.env("n1");
  const problems = new Problems(env.clock, silentLogger);
  const wallMs = (): number => env.clock.wallMs();
  let entry: PeerEntry | undefined;
  const clocks = new ClockDrift({ problems, wallMs, entryOf: () => entry });
  const codes = (): string[] => problems.all.map(({ code }) => code);
  await world.run(async () => {
    const sleep = (ms: number): Promise<void> => new Promise((resolve) => void env.after(ms, resolve));
    const startMs = wallMs();
    const ahead = { startMs, updateMs: wallMs() + 60_000 };
    clocks.compare({ remoteId: idOf(1), remoteAddress: "10.0.0.1:1" } as Link, ahead.updateMs);
    clocks.onRefused(idOf(1), ahead);
    clocks.sweep();
    deepEqual(codes(), ["clock"]);

    await sleep(55_000);
    entry = entryOf(1, { version: ahead });
    clocks.sweep();
    deepEqual(codes(), ["clock"], "accepted late");

    // Another neighbour refused this entry while it was too new, and passes it on now.
    entry = entryOf(1, { version: { startMs, updateMs: wallMs() + 45_000 } });
    clocks.sweep();
    await sleep(45_000);
    clocks.sweep();
    deepEqual(codes(), ["clock"], "its age says nothing once we know it");

    entry = entryOf(1, { version: { startMs, updateMs: wallMs() + 1 } });
    clocks.sweep();
    deepEqual(codes(), []);
  });
});

test("the offset follows a clock that is set or drifts while the link is up", () => {
  let nowMs = 1_000_000;
  let entry: PeerEntry | undefined;
  const clock = clockOf({ wallMs: () => nowMs, monotonicUs: () => nowMs * 1_000 });
  const problems = new Problems(clock, silentLogger);
  const clocks = new ClockDrift({ problems, wallMs: clock.wallMs, entryOf: () => entry });
  /** The neighbour signs an entry 45 s later, and `sweep` sees it after a second. */
  const offsetAfterEntry = (aheadMs: number): number => {
    nowMs += 45_000;
    entry = entryOf(1, { version: { startMs: 1, updateMs: nowMs + aheadMs } });
    nowMs += 1_000;
    clocks.sweep();
    return clocks.offsetMs;
  };
  // An entry from before the link may have been on its way for long.
  entry = entryOf(1, { version: { startMs: 1, updateMs: nowMs - 40_000 } });
  clocks.compare({ remoteId: idOf(1), remoteAddress: "10.0.0.1:1" } as Link, nowMs + 5_000);
  clocks.sweep();
  equal(clocks.offsetMs, 5_000);

  equal(offsetAfterEntry(5_000), 5_000, "the exact offset stays");
  equal(offsetAfterEntry(0), 0, "set by NTP");
  equal(offsetAfterEntry(9_000), 8_000, "ahead, less the age of the entry");
  equal(offsetAfterEntry(-9_000), 7_000, "behind by at least this");
});
