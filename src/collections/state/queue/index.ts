/** The replicated part of job queues. docs/internals/queues.md explains the design. */
export {
  type AttemptOutcome,
  HANDED_BACK,
  JOB_BACKOFF,
  lossOf,
  startsAllowed,
  WORKER_LOST,
} from "./attempts.ts";
export { QueueCollection, queueIn } from "./collection.ts";
export { encodedSpecBytesMax } from "./encoding.ts";
export * from "./job-operations.ts";
export { CANCELLED } from "./lifecycle.ts";
export {
  backlogBytesMax,
  bulkBytesMax,
  bulkQueueBytesMax,
  type FullBacklog,
  newJobBytes,
  QUEUE_BYTES,
  recordBytes,
} from "./memory.ts";
export { NO_STARTS, nextStartMs, type Rate, type RateWindow, withStarts } from "./rate.ts";
export * from "./records.ts";
export * from "./source-operations.ts";
export * from "./worker-operations.ts";
