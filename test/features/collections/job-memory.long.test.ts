import { test } from "node:test";
import type { Operation } from "../../../src/collections/state/index.ts";
import * as queue from "../../../src/collections/state/queue/index.ts";
import type { PeerId } from "../../../src/identity/index.ts";
import { CLIENT, compareWithHeap, ID, type Shape } from "./heap-kit.ts";

const NO_LIMIT = { running: 0, rate: undefined };
const WORKER: queue.Registration = {
  id: CLIENT,
  peer: ID as PeerId,
  leaseMs: 9e4,
  concurrency: 1,
  attempts: 1,
  limit: NO_LIMIT,
  limitPerKey: NO_LIMIT,
  keepDoneMs: 9e6,
  keepFailedMs: 9e6,
  bytesMax: 0,
};
function job(i: number, more: Partial<queue.JobSpec> = {}, name = "jobs"): Operation {
  const spec = {
    id: `3w5e11264sgsf-${i}`,
    value: "\x01",
    lane: undefined,
    priority: 0,
    dueAtMs: 0,
    after: [],
    ...more,
  };
  return queue.addToQueue(name, { job: spec, replaces: false }, "", 0);
}
/** Each command adds a job, ends the one that the previous command took, and takes the new one. */
const worked =
  (outcome: queue.AttemptOutcome): Shape =>
  (i) => {
    const reports = [{ token: i - 1, index: 0, outcome, keepsSlot: false }];
    const work = queue.workInQueue("jobs", { worker: WORKER.id, reports, step: "take", slotsMax: 1 });
    return i === 1 ? queue.registerWorker("jobs", WORKER) : [job(i), work];
  };
const failed = (detail: string): Shape =>
  worked({ type: "failed", failure: { reason: "error", detail }, delayMs: 0, isFinal: true });

const SHAPES: Record<string, Shape> = {
  "waiting jobs": (i) => job(i),
  "jobs with a key each": (i) => job(i, { lane: `customer-${i}` }),
  "blocked jobs": (i) => job(i, { after: [{ queue: "jobs", id: `3w5e11264sgsf-${i - 1}` }] }),
  "done jobs": worked({ type: "done", result: "" }),
  "failed jobs": failed("d".repeat(500)),
  "failed jobs without details": failed(""),
  "a job queue per user": (i) => job(i, {}, `user-${i}`),
};

test("the memory of jobs that counts toward maxBytes is within a factor of 1.5 of the heap", () =>
  compareWithHeap(SHAPES));
