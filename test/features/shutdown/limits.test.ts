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
/** One figure for every way to deploy, so that it still fits after a service gains jobs or a database. */
const SHUTDOWN_MS = 35_000;
/** These run only the CLI, so they have no member to shut down. */
const WITHOUT_MEMBER = [
  "kubernetes/restore.yaml",
  "kubernetes/backup.yaml",
  "kubernetes/continuous-backup.yaml",
  "systemd/orders-backup.service",
  "systemd/orders-continuous-backup.service",
];

test("the grace period of every shipped manifest is the same, and outlasts the shutdown", () => {
  const folders = readdirSync(`${ROOT}examples`, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  const manifests = folders
    .flatMap(({ name }) => readdirSync(`${ROOT}examples/${name}`).map((file) => `${name}/${file}`))
    .filter((path) => /\.(yaml|service)$/.test(path) && !WITHOUT_MEMBER.includes(path));
  ok(manifests.length >= 8);
  for (const path of manifests) {
    const text = read(`examples/${path}`);
    const [grace = 0] = numbersIn(text, GRACE_PERIOD);
    const [preStop = 0] = text.includes("preStop:") ? numbersIn(text, PRE_STOP) : [];
    equal(grace * 1_000, SHUTDOWN_MS, path);
    ok(preStop * 1_000 + REQUESTS_MS + TOTAL_MS.withWork < SHUTDOWN_MS, path);
  }
});

test("pm2's `kill_timeout` outlasts the shutdown in the example, the manual and the warning", () => {
  const [requestsMs = 0] = numbersIn(read("examples/web-app/app.mjs"), /closeServer\(server, \{ timeoutMs: ([\d_]+)/);
  const [exampleMs = 0] = numbersIn(read("examples/web-app/ecosystem.config.cjs"), /kill_timeout: ([\d_]+)/);
  ok(requestsMs + TOTAL_MS.withWork < exampleMs);
  const [advisedMs = 0] = numbersIn(read("docs/operating/pm2.md"), /--kill-timeout (\d+)/);
  deepEqual([exampleMs, advisedMs], [SHUTDOWN_MS, SHUTDOWN_MS]);
  equal(numbersIn(read("src/network/process-manager-support.ts"), /--kill-timeout (\d+)/)[0], advisedMs);
});
