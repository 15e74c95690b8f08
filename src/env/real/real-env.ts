import { randomBytes, randomInt } from "node:crypto";
import { hostname, uptime } from "node:os";
import { performance } from "node:perf_hooks";
import { memoryUsage, versions } from "node:process";
import { clearImmediate, clearTimeout, setImmediate, setTimeout } from "node:timers";
import { type Clock, clockOf, type Env } from "../env.ts";
import { watchHeap } from "./heap-usage.ts";
import { isMemoryShort } from "./memory-pressure.ts";
import { SystemTimer, type TimerFunctions } from "./system-timer.ts";

// Test suites mock timers and clocks, but a network in the background must keep running. These functions are therefore
// captured at load time, and from Node's modules, because the globals may already be mocked.
const system: TimerFunctions = {
  setTimeout,
  clearTimeout,
  setImmediate,
  clearImmediate,
  monotonicMs: performance.now.bind(performance),
};
const wallMs = Date.now;

/**
 * Formats a time for people: `2026-12-23 05:24 UTC`.
 *
 * @param ms - Unix time
 */
export function utcText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}

/** The name of this host. In a container it is that of the pod or container. */
export function hostName(): string {
  return hostname();
}

/** This process's resident memory. */
export function memoryBytes(): number {
  return memoryUsage.rss();
}

/** A secret seed for hash tables. Like V8's own seed, it is not injected, because it affects only speed. */
export function hashSeed(): readonly [number, number] {
  const bytes = randomBytes(8);
  return [bytes.readInt32LE(0), bytes.readInt32LE(4)];
}

/** One object for all nodes of the process, because `Slices` identifies an event loop by its clock. */
const clock: Clock = clockOf({
  wallMs: () => wallMs(),
  monotonicUs: () => Math.floor(system.monotonicMs() * 1000),
});

/** The environment of a real process: system clock, timers, randomness and thread pool. */
export function realEnv(): Env {
  return {
    clock,
    random: {
      uint32: () => randomBytes(4).readUInt32LE(0),
      below: (bound) => randomInt(bound),
      bytes: (length) => new Uint8Array(randomBytes(length)),
    },
    after: (delayMs, callback) => new SystemTimer(system, delayMs, callback),
    compute: (job) => job(),
    isMemoryShort,
    watchHeap: isNodeRuntime() ? watchHeap : undefined,
    suspendedMs,
  };
}

/** The host's uptime includes the time that it has slept. */
function suspendedMs(): number {
  try {
    return uptime() * 1_000 - system.monotonicMs();
  } catch {
    // A sandbox may deny the call.
    return 0;
  }
}

/** False in Bun and Deno, which imitate Node. */
export function isNodeRuntime(): boolean {
  return !("bun" in versions || "deno" in versions);
}
