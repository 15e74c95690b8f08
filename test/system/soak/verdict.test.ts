import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { MIB } from "./bounds.ts";
import type { ProcessSample, Sample } from "./sample.ts";
import { PROCESSES, type Verdict, verdictOf } from "./verdict.ts";

const REQUESTS_PER_SECOND = 200;
const IDLE = { pid: 1, heapBytes: 0, bufferBytes: 0, rssBytes: 0, descriptors: 0, diskBytes: 0, files: 0 };

/** Twenty minutes in which only one process changes. */
function verdictWith(at: (seconds: number) => Partial<ProcessSample>, process = "member-0"): Verdict {
  const others = Object.fromEntries(PROCESSES.map((name) => [name, IDLE]));
  const samples = Array.from({ length: 80 }, (_, number): Sample => {
    const seconds = 15 * (number + 1);
    return { seconds, processes: { ...others, [process]: { ...IDLE, ...at(seconds) } }, events: {} };
  });
  return verdictOf(samples);
}

const problemsOf = (...run: Parameters<typeof verdictWith>): readonly string[] => verdictWith(...run).problems;

/** A busy log that rises and falls, and a quiet one that only rises. */
function logsAt(seconds: number) {
  const [web, stock] = [16_384 + ((100 * seconds) % 16_384), 10 * seconds];
  return { logEntries: { web, stock }, heapBytes: 200 * (web + stock), bufferBytes: 180 * web + 430 * stock };
}

test("logs, the warm-up, a restart and peaks are not growth", () => {
  deepEqual(
    problemsOf((seconds) => ({ pid: seconds < 450 ? 1 : 2, descriptors: seconds === 450 ? 20 : 90 })),
    [],
  );
  deepEqual(problemsOf(logsAt), []);
  deepEqual(
    problemsOf((seconds) => ({ rssBytes: Math.min(seconds, 300) * MIB })),
    [],
  );
  deepEqual(
    problemsOf((seconds) => ({ descriptors: seconds % 60 === 15 ? 0 : seconds })),
    [],
  );
});

test("a leak of 136 bytes for each request fails, even under the logs", () => {
  for (const measure of ["heapBytes", "bufferBytes"] as const) {
    const leaking = (seconds: number) => {
      const logs = logsAt(seconds);
      return { ...logs, [measure]: logs[measure] + 136 * REQUESTS_PER_SECOND * seconds };
    };
    deepEqual(problemsOf(leaking), [`member-0: ${measure} grew beyond its bound`]);
  }
});

test("compactions are counted for each group", () => {
  deepEqual(verdictWith(logsAt).compactions, { web: 7, stock: 0 });
});

test("a log that is never compacted fails", () => {
  const growing = (seconds: number) => ({ logEntries: { reports: 10 * seconds }, bufferBytes: 40_000 * seconds });
  deepEqual(problemsOf(growing), ["member-0: bufferBytes grew beyond its bound"]);
});

test("a compaction that frees no buffers fails", () => {
  const pinning = (seconds: number) => ({
    logEntries: { reports: 2 * (seconds % 1_000) },
    bufferBytes: 8_000 * seconds,
  });
  deepEqual(problemsOf(pinning), ["member-0: bufferBytes grew beyond its bound"]);
});

test("RSS, descriptors and files are bounded in every process", () => {
  const perMinute = { rssBytes: 10 * MIB, descriptors: 4, diskBytes: 4 * MIB, files: 2 };
  for (const process of PROCESSES)
    for (const [measure, rate] of Object.entries(perMinute))
      deepEqual(
        problemsOf((seconds) => ({ [measure]: (rate * seconds) / 60 }), process),
        [`${process}: ${measure} grew beyond its bound`],
      );
  deepEqual(
    problemsOf((seconds) => ({ rssBytes: seconds === 15 ? 513 * MIB : 0 })),
    ["member-0: rssBytes exceeded 512 MiB"],
  );
});

test("failed requests are tolerated, but a run without successes or samples fails", () => {
  const stalling = (seconds: number) => ({
    requests: { items: { ok: seconds, failed: seconds }, order: { ok: Math.min(seconds, 500), failed: 0 } },
  });
  deepEqual(problemsOf(stalling, "client"), ["order: none succeeded in the second half"]);
  ok(verdictOf([]).problems.includes("member-0 has too few samples"));
});

test("a request that a graceful restart has lost fails", () => {
  deepEqual(
    problemsOf((seconds) => ({ lostRequests: seconds < 600 ? 0 : 1 }), "client"),
    ["graceful restarts lost 1 of the client's requests: see client.log"],
  );
});

test("timers and outcomes fail if they stop, or if one of them is overdue", () => {
  const reminding = (seconds: number) => ({
    reminders: { timers: { ok: Math.min(seconds, 500), failed: 0 }, outcomes: { ok: seconds, failed: 1 } },
  });
  deepEqual(problemsOf(reminding), [
    "timers: none succeeded in the second half",
    "outcomes: 1 never reached the state machine",
  ]);
});

test("a problem that no restart explains fails the run, even if only one sample has it", () => {
  const reporting = (seconds: number) => ({ problemCodes: seconds === 30 ? ["voter-lost", "timers-late"] : [] });
  deepEqual(problemsOf(reporting, "member-1"), ["member-1 reported `timers-late`: see its log"]);
});

test("a symptom fails the run", () => {
  for (const code of [
    "calls-failing",
    "leader-changing",
    "link-dropping",
    "queue-stalled",
    "leader-work-failing",
    "consumer-stalled",
  ]) {
    const problems = problemsOf(() => ({ problemCodes: [code] }), "member-1");
    deepEqual(problems, [`member-1 reported \`${code}\`: see its log`]);
  }
});
