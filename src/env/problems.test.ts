import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { clockOf } from "./env.ts";
import { diagnosisOf, LIMITS, type Logger, Problems, silentLogger } from "./index.ts";

/** Problems on a clock that the test moves, and their log. */
function bench(): { problems: Problems; lines: string[]; pass(ms: number): void } {
  let nowMs = 5_000;
  const lines: string[] = [];
  const logger: Logger = {
    ...silentLogger,
    warn: (_fields, message) => lines.push(`warn ${message}`),
    info: (_fields, message) => lines.push(`info ${message}`),
  };
  const problems = new Problems(clockOf({ wallMs: () => 1_000_000 + nowMs, monotonicUs: () => nowMs * 1_000 }), logger);
  return { problems, lines, pass: (ms) => void (nowMs += ms) };
}

test("a problem is in the list while it lasts, and in the log once", () => {
  const { problems, lines, pass } = bench();
  const group = problems.ofGroup("orders");
  group.begin("waiting", "founders", "1 of 3 is here");
  pass(1_000);
  group.begin("waiting", "founders", "2 of 3 are here");
  problems.begin("clock", "ada", "the clock of ada is off");
  deepEqual(problems.all, [
    { code: "waiting", group: "orders", message: "2 of 3 are here", sinceMs: 1_005_000 },
    { code: "clock", message: "the clock of ada is off", sinceMs: 1_006_000 },
  ]);
  deepEqual(group.all, problems.all.slice(0, 1));
  group.end("waiting", "founders");
  group.end("waiting", "founders");
  problems.end("clock", "bob");
  deepEqual(
    problems.all.map(({ code }) => code),
    ["clock"],
  );
  deepEqual(lines, ["warn 1 of 3 is here", "warn the clock of ada is off", "info resolved: 2 of 3 are here"]);
});

test("a brief problem is not logged", () => {
  const { problems, lines, pass } = bench();
  const begin = (): void => problems.begin("waiting", "", "it starts", { quietMs: 10_000 });
  begin();
  pass(9_999);
  begin();
  problems.end("waiting", "");
  begin();
  pass(10_000);
  problems.sweep();
  deepEqual(lines, ["warn it starts"]);
});

test("a problem that is not reported again expires", () => {
  const { problems, lines, pass } = bench();
  const begin = (): void => problems.begin("refused", "eve", "eve was refused", { lastsMs: 5_000 });
  begin();
  pass(4_000);
  begin();
  pass(4_999);
  equal(problems.all.length, 1);
  pass(1);
  deepEqual(problems.all, []);
  deepEqual(lines, ["warn eve was refused", "info resolved: eve was refused"]);
});

test("a flapping problem does not fill the log, and is eventually logged if it persists", () => {
  const { problems, lines, pass } = bench();
  for (let i = 0; i < 50; i++) {
    problems.begin("no-quorum", "", "no majority");
    pass(500);
    problems.end("no-quorum", "");
    pass(500);
  }
  deepEqual(lines, ["warn no majority", "info resolved: no majority"]);
  problems.begin("no-quorum", "", "no majority");
  pass(10_000);
  problems.sweep();
  equal(lines.length, 3);
});

test("unauthenticated peers cannot grow the list without bound", () => {
  const { problems } = bench();
  for (let i = 0; i < LIMITS.problemsMax + 10; i++) problems.begin("refused", String(i), "refused");
  equal(problems.all.length, LIMITS.problemsMax);
});

test("a diagnosis follows its problem without becoming a field of it", () => {
  const { problems } = bench();
  const diagnosis = { code: "not-admitted", summary: "ada rejects this node" } as const;
  problems.begin("refused", "ada", "any wording", { diagnosis });
  problems.begin("refused", "bob", "another secret");
  deepEqual(problems.all.map(diagnosisOf), [diagnosis, undefined]);
  deepEqual(problems.all[0], { code: "refused", message: "any wording", sinceMs: 1_005_000 });
  problems.begin("refused", "ada", "another secret");
  deepEqual(problems.all.map(diagnosisOf), [undefined, undefined]);
});
