import type { ProblemCode } from "../../../src/env/index.ts";

/** The problems that report a symptom. Lasting or repeated faults may cause them, but a deploy or a single failover must not. */
export const SYMPTOMS: readonly ProblemCode[] = [
  "calls-failing",
  "leader-changing",
  "link-dropping",
  "queue-stalled",
  "queue-failing",
  "leader-work-failing",
  "leader-work-waiting",
  "consumer-stalled",
  "schedule-stopped",
];

/** The problems that load, restarts and failovers must not cause. The random runs and the service soak check this. */
export const NEVER_WHEN_HEALTHY: readonly ProblemCode[] = [
  "heap-full",
  "queue-failing",
  "queue-stalled",
  "clock-jumped",
  "timers-late",
  "timers-held",
];
