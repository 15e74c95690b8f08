import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";

/** The rest is for the application, and for the garbage collector. */
const USED_SHARE_MAX = 0.75;
/** The part of V8's heap limit that only short-lived objects can use, at most. V8 does not report it. */
export const YOUNG_HEAP_BYTES = (Number.parseInt(process.versions.node, 10) < 23 ? 48 : 192) * 1024 * 1024;

/** The memory of the container or host. It is read once, because that takes several system calls. */
let limitBytes: number | undefined;

/** True if this process is near the limit of its heap, or of the memory of its container or host. */
export function isMemoryShort(): boolean {
  try {
    limitBytes ??= Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
    if (process.memoryUsage.rss() > USED_SHARE_MAX * limitBytes) return true;
  } catch {
    // Linux reports these in files, and the process may be out of file descriptors.
    return true;
  }
  // Bun does not use V8, so it has no such heap limit.
  if ("bun" in process.versions) return false;
  const heap = getHeapStatistics();
  return heap.used_heap_size > USED_SHARE_MAX * (heap.heap_size_limit - YOUNG_HEAP_BYTES);
}
