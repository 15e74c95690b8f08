import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { resourceLimits } from "node:worker_threads";

const MIB = 1024 * 1024;
/** The most that V8 reserves for short-lived objects, unless `--max-semi-space-size` asks for more. */
const YOUNG_BYTES_MAX = (Number.parseInt(process.versions.node, 10) < 23 ? 48 : 192) * MIB;
/** Unless a flag sets the heap's size, V8 gives short-lived objects at most this share of it. */
const YOUNG_SHARE_MAX = 0.1;

let memoryBytes: number | undefined;
let oldSpaceBytes: number | undefined;

/** The memory of the container or host. It is read once, because that takes several system calls. */
export function memoryLimitBytes(): number {
  memoryBytes ??= Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  return memoryBytes;
}

/** The limit for long-lived objects. V8 reports only its sum with the space for short-lived ones. */
export function oldSpaceLimitBytes(): number {
  oldSpaceBytes ??= estimateOldSpace(getHeapStatistics().heap_size_limit);
  return oldSpaceBytes;
}

/** The application may have changed `NODE_OPTIONS` for its child processes, so a flag counts only if it is plausible. */
function estimateOldSpace(totalBytes: number): number {
  const [oldBytes, youngBytes] = [statedOldBytes(), statedYoungBytes()];
  const restBytes = totalBytes - oldBytes;
  if (oldBytes > 0 && restBytes > 0 && restBytes <= Math.max(youngBytes, YOUNG_BYTES_MAX)) return oldBytes;
  if (youngBytes > 0 && youngBytes < totalBytes) return totalBytes - youngBytes;
  return totalBytes - Math.min(YOUNG_BYTES_MAX, Math.floor(totalBytes * YOUNG_SHARE_MAX));
}

/** The percentage overrides the size, and both override the limit of a worker thread. */
function statedOldBytes(): number {
  const percentage = flagValue("max-old-space-size-percentage");
  if (percentage > 0) return Math.floor((memoryLimitBytes() * percentage) / 100 / MIB) * MIB;
  return (flagValue("max-old-space-size") || resourceLimits.maxOldGenerationSizeMb || 0) * MIB;
}

/** V8 rounds a semi-space up to a power of two, and reserves three of them. */
function statedYoungBytes(): number {
  const semiSpaceMib = flagValue("max-semi-space-size");
  return semiSpaceMib > 0 ? 3 * 2 ** (32 - Math.clz32(semiSpaceMib - 1)) * MIB : 0;
}

/** The last value of one of Node's flags, or 0. */
function flagValue(name: string): number {
  const flags = [process.env["NODE_OPTIONS"], ...process.execArgv].join(" ").replaceAll("_", "-");
  return Number([...flags.matchAll(new RegExp(`--${name}[= ]"?([\\d.]+)`, "g"))].at(-1)?.[1] ?? 0);
}
