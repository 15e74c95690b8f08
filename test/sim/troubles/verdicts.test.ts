import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../src/env/index.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { findViolations } from "./bounds.ts";
import { findRegressions, isHarmless } from "./compare.ts";
import { Draws, VARIANTS } from "./run/draws.ts";
import { type LaneName, Probe } from "./run/probe.ts";
import type { ReportedProblem, Run } from "./run/run.ts";
import { statusFindings } from "./status-checks.ts";

const EMPTY: Run = { drawn: {}, lanes: {}, failing: [], problems: [] };

function runOf(waitMs: number, failed = 0, lane: LaneName = "map"): Run {
  return { ...EMPTY, lanes: { [lane]: { done: 5, failed, codes: [], waitMs, medianMs: 5 } } };
}

/** Compares builds whose repeats cycle through these runs. */
async function compare(before: readonly Run[], after: readonly Run[]): Promise<{ worse: string[]; repeats: number }> {
  let repeats = 0;
  const regressions = await findRegressions(async (repeat) => {
    repeats++;
    return [before[repeat % before.length] as Run, after[repeat % after.length] as Run];
  });
  return { worse: regressions.map(({ lane, measure }) => `${lane} ${measure}`), repeats };
}

test("a case that is no worse takes one run on each build", async () => {
  deepEqual(await compare([runOf(1_200)], [runOf(1_900)]), { worse: [], repeats: 1 });
  deepEqual(await compare([runOf(9_000, 4)], [runOf(10)]), { worse: [], repeats: 1 });
});

test("a run without a noticeable wait or a failure needs no comparison", () => {
  deepEqual([runOf(499), runOf(500), runOf(0, 1)].map(isHarmless), [true, false, false]);
});

test("a longer wait and a new failure are confirmed by five runs", async () => {
  deepEqual(await compare([runOf(1_200)], [runOf(4_000)]), { worse: ["map waitMs"], repeats: 5 });
  deepEqual(await compare([EMPTY], [runOf(0, 1, "lockHeld")]), { worse: ["lockHeld failed"], repeats: 5 });
});

test("a regression that shows in every other run is confirmed", async () => {
  deepEqual((await compare([runOf(1_200)], [runOf(4_000), runOf(1_200)])).worse, ["map waitMs"]);
});

test("a higher median counts, even if the longest wait is shorter", async () => {
  const of = (medianMs: number, waitMs: number): Run[] => [
    { ...EMPTY, lanes: { map: { done: 20, failed: 0, codes: [], waitMs, medianMs } } },
  ];
  deepEqual((await compare(of(20, 6_000), of(1_300, 6_000))).worse, ["map medianMs"]);
  deepEqual((await compare(of(20, 6_000), of(1_300, 3_000))).worse, ["map medianMs"]);
});

test("a rare slow run, and one that both builds have, are dismissed", async () => {
  const [quick, slow] = [runOf(1_200), runOf(4_000)];
  deepEqual(await compare([quick], [slow, quick, quick, quick]), { worse: [], repeats: 3 });
  deepEqual(await compare([quick, slow], [slow, quick]), { worse: [], repeats: 2 });
});

test("a lane is out of bounds only if a repeat confirms it", async () => {
  const bounds = { waitMs: 2_000, lanes: { "map@hit": 5_000 }, mayFail: ["whileLeader"] } as const;
  const count = async (first: Run, others = first): Promise<number> =>
    (await findViolations(bounds, first, async () => others)).length;
  for (const run of [runOf(2_001), runOf(0, 1), runOf(5_001, 0, "map@hit")]) equal(await count(run), 1);
  for (const run of [runOf(2_000), runOf(0, 1, "whileLeader"), runOf(9_000, 1, "rpc@hit")]) equal(await count(run), 0);
  equal(await count(runOf(2_001), runOf(2_000)), 0);
});

test("a freeze excuses only the outcomes that the frozen member holds", () => {
  let nowMs = 0;
  const probe = new Probe(() => nowMs);
  probe.hits.set("a", "down");
  probe.startRecording(0);
  const holders = { held: ["b", "a"], passedOn: ["a", "b"], unstarted: [] };
  for (const [id, members] of Object.entries(holders)) {
    probe.expect("outcome", id);
    for (const member of members) probe.holdOutcome(id, member);
  }
  probe.chargeHeldOutcomesTo("a");
  nowMs = 6_000;
  probe.startRecovery();
  nowMs += 30;
  for (const id of Object.keys(holders)) probe.end("outcome", id);
  const { outcome, "outcome@hit": hit } = probe.finish();
  deepEqual([outcome?.done, outcome?.waitMs, hit?.done, hit?.waitMs], [2, 6_030, 1, 30]);
});

function problemOf(
  code: ReportedProblem["code"],
  fromMs: number,
  severity: ReportedProblem["severity"],
): ReportedProblem {
  return { code, severity, nodes: ["a"], fromMs, toMs: fromMs + 5_000 };
}

test("calls that fail for over a minute need a problem within 90 seconds", () => {
  const count = (toMs: number, ...problems: ReportedProblem[]): number =>
    statusFindings("three/stuckTransaction", { ...EMPTY, failing: [{ fromMs: 10_000, toMs }], problems }).length;
  equal(count(70_000), 0);
  equal(count(120_000), 1);
  equal(count(120_000, problemOf("calls-failing", 100_000, "advisory")), 0);
  equal(count(120_000, problemOf("calls-failing", 101_000, "advisory")), 1);
  equal(count(120_000, problemOf("voter-lost", 0, "problem")), 1);
  equal(count(120_000, problemOf("waiting", 20_000, "note")), 1);
});

test("a symptom is a false alarm in a deploy or a single failover, and any problem is one without a trouble", () => {
  const count = (cell: string, code: ReportedProblem["code"]): number =>
    statusFindings(cell, { ...EMPTY, problems: [problemOf(code, 0, "advisory")] }).length;
  for (const cell of ["three/none", "three/all.rollingRestart/minutes", "five/leader.freeze"])
    equal(count(cell, "leader-changing"), 1, cell);
  equal(count("three/leader.crash+throws.command", "calls-failing"), 0);
  equal(count("three/leader.crash", "voter-lost"), 0);
  equal(count("three/none", "voter-lost"), 1);
});

test("the variants of a cell cover every range, and a value depends only on its name", () => {
  const drawsOf = (variant: number): Draws => new Draws(new SeededRandom(FIRST_SEED, "cell"), variant);
  const size = (draws: Draws): number => draws.number("size", [1, 9], [10, 99], [100, 999]);
  const sizes = Array.from({ length: VARIANTS }, (_, variant) => size(drawsOf(variant)));
  deepEqual(sizes.map((one) => String(one).length).sort(), [1, 2, 3]);
  const later = drawsOf(0);
  ok(later.number("rate", [1, 1_000]) > 0);
  equal(size(later), sizes[0]);
});
