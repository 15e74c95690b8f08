import type { ProblemCode } from "../../../src/env/index.ts";

/** The problems that load, restarts and failovers must not cause. The random runs and the service soak check this. */
export const NEVER_WHEN_HEALTHY: readonly ProblemCode[] = [
  "heap-full",
  "queue-failing",
  "queue-stalled",
  "clock-jumped",
  "timers-late",
  "timers-held",
];
