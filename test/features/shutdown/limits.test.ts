// The manual and the shipped deployment files agree with the plan of the shutdown.
import { deepEqual, equal, ok } from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { SHUTDOWN, SHUTDOWN_PHASES, type ShutdownStep } from "../../../src/env/shutdown-plan.ts";
import { ROOT } from "../../support/root.ts";
import { numbersIn, PAGE, read, TOTAL_MS } from "./documented.ts";

const { drain, handBack, release } = SHUTDOWN;
const sumOf = (steps: readonly ShutdownStep[]): number => steps.reduce((sum, step) => sum + SHUTDOWN[step].limitMs, 0);
const [workMs, leaveMs] = [sumOf(SHUTDOWN_PHASES.work), sumOf(SHUTDOWN_PHASES.leave)];
const seconds = (ms: number): string => `${ms / 1_000} s`;

test("the manual has the steps and the limits of the code", () => {
  const rows = PAGE.split("\n").filter((line) => /^\| \d\./.test(line));
  deepEqual(
    rows.map((row) => row.split("|").map((cell) => cell.trim())).map(([, step, , limit]) => [step, limit]),
    [
      ["1. Stop taking work", "Immediate"],
      ["2. Drain", seconds(drain.limitMs)],
      ["3. Hand back", seconds(handBack.limitMs)],
      ["4. Release", `${seconds(leaveMs)} with step 5`],
      ["5. Disconnect", ""],
    ],
  );
  deepEqual(TOTAL_MS, { withWork: workMs + leaveMs, withoutWork: leaveMs });
  for (const [pattern, ms] of [
    [/for (\d+) s from the start of `close`/, release.votesMs],
    [/stays for up to (\d+) s/, release.votesStillMoving.atMostMs],
    [/finished step 3, for at most (\d+) s/, release.othersWorkMs],
    [/Its queued values, for (\d+) s/, release.flushMs],
    [/Its jobs, for (\d+) s/, drain.limitMs],
    [/Its calls, for (\d+) s/, drain.limitMs],
    [/All of these, for (\d+) s/, drain.limitMs],
  ] as const)
    deepEqual(numbersIn(PAGE, pattern), [ms / 1_000], String(pattern));
});

test("the deadline leaves a voter all the time that the manual promises for its vote", () => {
  ok(release.votesStillMoving.atMostMs + release.handOverMs / 2 <= release.limitMs);
});

const PRE_STOP = /preStop:.*?\[sleep, "(\d+)"\]/;
const GRACE_PERIOD = /(?:terminationGracePeriodSeconds: |stop_grace_period: |TimeoutStopSec=)(\d+)/;
/** The time that the examples and `mosaik serve` give their HTTP requests first. */
const REQUESTS_MS = 10_000;
/** The longest `close` of each program. `restore.yaml` runs no node. */
const MANIFESTS: Record<string, number | undefined> = {
  "compose/compose.yaml": TOTAL_MS.withWork,
  "kubernetes/checkout.yaml": TOTAL_MS.withWork,
  "kubernetes/orders.yaml": TOTAL_MS.withoutWork,
  "kubernetes/restore.yaml": undefined,
  "kubernetes/stock.yaml": TOTAL_MS.withWork,
  "kubernetes/visits.yaml": TOTAL_MS.withoutWork,
  "serve/compose.yaml": TOTAL_MS.withWork,
  "serve/kubernetes.yaml": TOTAL_MS.withoutWork,
  "systemd/orders.service": TOTAL_MS.withWork,
};

test("the grace period of every shipped manifest outlasts the shutdown", () => {
  const folders = readdirSync(`${ROOT}examples`, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  const manifests = folders
    .flatMap(({ name }) => readdirSync(`${ROOT}examples/${name}`).map((file) => `${name}/${file}`))
    .filter((path) => /\.(yaml|service)$/.test(path) && GRACE_PERIOD.test(read(`examples/${path}`)));
  deepEqual(manifests.sort(), Object.keys(MANIFESTS));
  for (const [path, closeMs] of Object.entries(MANIFESTS)) {
    if (closeMs === undefined) continue;
    const text = read(`examples/${path}`);
    const [grace = 0] = numbersIn(text, GRACE_PERIOD);
    const [preStop = 0] = text.includes("preStop:") ? numbersIn(text, PRE_STOP) : [];
    ok(preStop * 1_000 + REQUESTS_MS + closeMs < grace * 1_000, path);
  }
});

test("pm2's `kill_timeout` outlasts the shutdown in the example, the manual and the warning", () => {
  const [requestsMs = 0] = numbersIn(
    read("examples/web-app/app.mjs"),
    /"close", \{ signal: AbortSignal.timeout\(([\d_]+)/,
  );
  const [exampleMs = 0] = numbersIn(read("examples/web-app/ecosystem.config.cjs"), /kill_timeout: ([\d_]+)/);
  ok(requestsMs + TOTAL_MS.withWork < exampleMs);
  const [advisedMs = 0] = numbersIn(read("docs/operating/pm2.md"), /--kill-timeout (\d+)/);
  ok(TOTAL_MS.withWork < advisedMs);
  equal(numbersIn(read("src/network/process-manager-support.ts"), /--kill-timeout (\d+)/)[0], advisedMs);
});
