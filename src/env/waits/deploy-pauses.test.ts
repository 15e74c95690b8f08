import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { mosaikError } from "../errors.ts";
import { DeployPauses, refusalBackoffMs } from "./deploy-pauses.ts";

const MINUTE_MS = 60_000;
const REFUSAL = mosaikError("command-unsupported", "upgrade first", { details: { members: [] } });

function worker() {
  const state = { nowMs: 0, warnings: 0 };
  const clock = { monotonicUs: () => state.nowMs * 1_000, wallMs: () => state.nowMs };
  const pauses = new DeployPauses(clock, () => state.warnings++);
  const refuse = (idempotencyKey: string, dueAtMs: number): number | undefined =>
    pauses.nextDelayMs(REFUSAL, { idempotencyKey, dueAtMs }, undefined);
  /** Refuses a job until it fails, and returns its pauses. */
  function exhaust(key: string, dueAtMs: number): number[] {
    const delays: number[] = [];
    for (let delayMs = refuse(key, dueAtMs); delayMs !== undefined; delayMs = refuse(key, dueAtMs)) {
      ok(delays.push(delayMs) < 100);
      state.nowMs += delayMs;
    }
    return delays;
  }
  return { state, refuse, exhaust, minutes: () => Math.floor(state.nowMs / MINUTE_MS) };
}

test("pauses grow from a second to a minute, and end an hour after the job was due", () => {
  const { state, exhaust, minutes } = worker();
  const delays = exhaust("a", 0);
  deepEqual([delays.slice(0, 5), delays.at(-1)], [[1_000, 1_000, 1_000, 1_500, 2_250], MINUTE_MS]);
  deepEqual([minutes(), state.warnings], [60, 1]);
});

test("a job from a backlog starts with a short pause, and gets ten minutes for all its attempts", () => {
  const { state, refuse, exhaust, minutes } = worker();
  equal(exhaust("a", -180 * MINUTE_MS)[0], 1_000);
  equal(minutes(), 10);
  state.nowMs += 30 * MINUTE_MS;
  equal(refuse("a", -180 * MINUTE_MS), undefined);
});

test("the next deploy warns again, and postpones a job that was retried", () => {
  const { state, refuse, exhaust } = worker();
  exhaust("a", 0);
  state.nowMs += 120 * MINUTE_MS;
  deepEqual([refuse("a", 0), state.warnings], [1_000, 2]);
});

test("a backlog that is too large to remember fails too", () => {
  const { state, refuse } = worker();
  const keys = Array.from({ length: 20_000 }, (_, index) => `${index}`);
  ok(keys.every((key) => refuse(key, -180 * MINUTE_MS) === 1_000));
  state.nowMs += 10 * MINUTE_MS;
  ok(keys.every((key) => refuse(key, -180 * MINUTE_MS) === undefined));
});

/** The waits between the attempts of a job that is always refused. */
function backoffsMs(attempts: number): number[] {
  return Array.from({ length: attempts - 1 }, (_, index) => refusalBackoffMs(REFUSAL, index + 1, attempts) as number);
}

test("the waits of a job with a limit grow, and add up to an hour", () => {
  const seconds = (attempts: number): number[] => backoffsMs(attempts).map((ms) => Math.round(ms / 1_000));
  deepEqual([2, 3, 5].map(seconds), [[3_600], [59, 3_541], [7, 52, 405, 3_136]]);
  for (let attempts = 2; attempts <= 12; attempts++)
    equal(Math.floor(backoffsMs(attempts).reduce((sum, ms) => sum + ms) / 1_000), 3_600);
});

test("with many attempts, the waits double from a second to an hour, as after other errors", () => {
  const delays = backoffsMs(2_000);
  deepEqual([delays.slice(0, 3), delays.at(-1)], [[1_000, 2_000, 4_000], 60 * MINUTE_MS]);
});
