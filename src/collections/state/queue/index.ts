/** The replicated part of job queues. docs/internals/queues.md explains the design. */
export {
  type AttemptOutcome,
  attemptsMax,
  HANDED_BACK,
  JOB_BACKOFF,
  lossOf,
  outcomeBytes,
  startsAllowed,
  WORKER_LOST,
} from "./attempts.ts";
export { QueueCollection, queueIn } from "./collection.ts";
export { DEPENDENCY_FAILED, failedParentOf } from "./dependencies.ts";
export { encodedSpecBytesMax } from "./field-codecs.ts";
export { CANCELLED } from "./job-lifecycle.ts";
export * from "./job-operations.ts";
export { exceedsCounts } from "./maintenance.ts";
export {
  backlogBytesLeft,
  backlogBytesMax,
  bulkBytesMax,
  type FullBacklog,
  newJobBytes,
  QUEUE_BYTES,
  recordBytes,
} from "./memory-budget.ts";
export * from "./operator-operations.ts";
export { NO_STARTS, nextStartMs, type Rate, type RateWindow, withStarts } from "./rate-limit.ts";
export * from "./records.ts";
export * from "./schedule-and-follow-operations.ts";
export * from "./worker-operations.ts";
