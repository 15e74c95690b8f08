import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import { resourceLimits } from "node:worker_threads";
import type { HeapUsage } from "../env.ts";
import { YOUNG_HEAP_BYTES } from "./memory-pressure.ts";

const MIB = 1024 * 1024;
/** Unless a flag sets the heap's size, V8 gives short-lived objects at most this share of it. */
const YOUNG_SHARE_MAX = 0.1;

let latest: HeapUsage | undefined;

/** The first call starts measuring after each full garbage collection. Later calls only return the latest result. */
export function heapUsage(): HeapUsage {
  if (latest !== undefined) return latest;
  const limitBytes = oldSpaceLimitBytes();
  let collections = 0;
  new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection))
      latest = { usedBytes: oldSpaceBytes(), limitBytes, collections: ++collections };
  }).observe({ entryTypes: ["gc"] });
  latest = { usedBytes: oldSpaceBytes(), limitBytes, collections };
  return latest;
}

function isFullCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as { readonly detail?: { readonly kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

function oldSpaceBytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("new_"));
  return spaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0);
}

/** The process dies at this limit. V8 reports only its sum with the space for short-lived objects. */
function oldSpaceLimitBytes(): number {
  const totalBytes = getHeapStatistics().heap_size_limit;
  const flags = [process.env["NODE_OPTIONS"], ...process.execArgv].join(" ");
  const flag = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1];
  const statedBytes = (Number(flag) || resourceLimits.maxOldGenerationSizeMb || 0) * MIB;
  const estimateBytes = totalBytes - Math.min(YOUNG_HEAP_BYTES, Math.floor(totalBytes * YOUNG_SHARE_MAX));
  // The application may have changed `NODE_OPTIONS` for its child processes, so a flag counts only if it is plausible.
  const isPlausible = statedBytes < totalBytes && statedBytes >= totalBytes - YOUNG_HEAP_BYTES;
  return statedBytes > 0 && isPlausible ? statedBytes : estimateBytes;
}
