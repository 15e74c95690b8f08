import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { clockOf } from "./env.ts";
import { EventLog, LIMITS, Problems, silentLogger } from "./index.ts";

const clock = clockOf({ wallMs: () => 1_000, monotonicUs: () => 0 });

test("events are numbered, and can be read from a given number", () => {
  const events = new EventLog(clock);
  events.add({ type: "leader", group: "orders", leader: "ada", term: 1 });
  events.add({ type: "began", code: "clock", key: "bob", group: undefined });
  events.add({ type: "leader", group: "orders", leader: "bob", term: 2 });
  deepEqual(
    events.since(2).map(({ number, type }) => [number, type]),
    [
      [2, "began"],
      [3, "leader"],
    ],
  );
});

test("hundreds of groups that elect again and again leave each group its latest leaders", () => {
  const events = new EventLog(clock);
  events.add({ type: "began", code: "clock", key: "bob", group: undefined });
  const groups = Array.from({ length: LIMITS.groupsPerNetworkMax }, (_, at) => `group ${at}`);
  events.add({ type: "leader", group: "quiet", leader: "ada", term: 1 });
  for (let term = 1; term <= 10; term++) {
    for (const group of groups) events.add({ type: "leader", group, leader: "ada", term });
  }
  const kept = events.since(0);
  equal(kept.length, LIMITS.eventsKept);
  deepEqual(
    kept.slice(0, 2).map(({ number }) => number),
    [1, 2],
  );
  for (const name of groups) {
    const terms = kept.flatMap((event) => (event.type === "leader" && event.group === name ? [event.term] : []));
    deepEqual(terms.slice(-3), [8, 9, 10]);
  }
});

test("rejected peers do not evict other events", () => {
  const events = new EventLog(clock);
  const problems = new Problems(clock, silentLogger, events);
  problems.begin("clock", "bob", "the clock of bob is off");
  for (let count = 0; count < LIMITS.eventsKept; count++) {
    problems.begin("refused", `${count}`, "a stranger was refused");
    problems.end("refused", `${count}`);
  }
  deepEqual(
    events.since(0).map(({ number, type }) => [number, type]),
    [[1, "began"]],
  );
});
