import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics } from "node:v8";
import type { HeapUsage } from "../env.ts";
import { onceAborted } from "../waits/abort.ts";
import { oldSpaceLimitBytes } from "./memory-limits.ts";

/** See `Env.watchHeap`. Node keeps an observer, and with it this module, until it is disconnected. */
export function watchHeap(signal: AbortSignal): () => HeapUsage {
  const limitBytes = oldSpaceLimitBytes();
  let latest: HeapUsage = { usedBytes: oldSpaceBytes(), limitBytes, collections: 0 };
  const observer = new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection))
      latest = { usedBytes: oldSpaceBytes(), limitBytes, collections: latest.collections + 1 };
  });
  observer.observe({ entryTypes: ["gc"] });
  onceAborted(signal, () => observer.disconnect());
  return () => latest;
}

function isFullCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as { readonly detail?: { readonly kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

function oldSpaceBytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("new_"));
  return spaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0);
}
