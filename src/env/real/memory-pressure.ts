import { getHeapStatistics } from "node:v8";
import { memoryLimitBytes, oldSpaceLimitBytes } from "./memory-limits.ts";

/** The rest is for the application, and for the garbage collector. */
const USED_SHARE_MAX = 0.75;

/** True if this process is near the limit of its heap, or of the memory of its container or host. */
export function isMemoryShort(): boolean {
  try {
    if (process.memoryUsage.rss() > USED_SHARE_MAX * memoryLimitBytes()) return true;
  } catch {
    // Linux reports these in files, and the process may be out of file descriptors.
    return true;
  }
  // Bun does not use V8, so it has no such heap limit.
  if ("bun" in process.versions) return false;
  return getHeapStatistics().used_heap_size > USED_SHARE_MAX * oldSpaceLimitBytes();
}
