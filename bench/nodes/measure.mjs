// Measurement helpers shared by both sides, so that both have the same overhead.
import { existsSync, openSync, readSync } from "node:fs";
import { monitorEventLoopDelay, PerformanceObserver } from "node:perf_hooks";
import { pathToFileURL } from "node:url";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export function builtUrl(path) {
  return new URL(path, pathToFileURL(`${process.env.MOSAIK_DIST}/`)).href;
}

/** Imports a module of the built package. */
export function built(path) {
  return import(builtUrl(path));
}

/** Imports the modules of `internals.ts`, which the package does not export. `scripts/bench.mjs` has compiled them. */
export function internals() {
  return import(new URL("../../node_modules/.cache/mosaik-bench/internals.mjs", import.meta.url).href);
}

/** The time in microseconds, by a clock that all processes of this machine share. */
export function nowUs() {
  return Number(process.hrtime.bigint() / 1000n);
}

export function turn() {
  return new Promise((resolve) => setImmediate(resolve));
}

/** The memory of this process without garbage. */
export function memoryWithoutGarbage() {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc");
  // The first one finds unused buffers, and the second one frees them.
  collect();
  collect();
  return process.memoryUsage();
}

const SHORT_MS = 1;

const SCHEDSTAT = `/proc/self/task/${process.pid}/schedstat`;
const schedstat = { file: existsSync(SCHEDSTAT) ? openSync(SCHEDSTAT, "r") : undefined, text: Buffer.alloc(64) };

/** Milliseconds for which this process's main thread was on a processor, as Linux counts them. On other systems it is the time of the clock. */
function processorMs() {
  const { file, text } = schedstat;
  if (file === undefined) return performance.now();
  const length = readSync(file, text, 0, text.length, 0);
  return Number.parseInt(text.toString("latin1", 0, length), 10) / 1e6;
}

/**
 * Watches for how long the event loop is held at once. The returned function ends the watch. It gives the longest time in milliseconds, and the
 * longest time that our own code needs in one turn. The second figure leaves out the engine's pauses for garbage, and the time in which other
 * processes had the processor.
 */
export function watchLoop() {
  const holds = [];
  const pauses = [];
  const observer = new PerformanceObserver((list) => pauses.push(...list.getEntries()));
  observer.observe({ entryTypes: ["gc"] });
  let before = performance.now();
  let usedMs = processorMs();
  let isOver = false;
  const look = () => {
    const now = performance.now();
    const used = processorMs();
    if (now - before > SHORT_MS) holds.push({ from: before, to: now, usedMs: used - usedMs });
    before = now;
    usedMs = used;
    if (!isOver) setImmediate(look);
  };
  setImmediate(look);
  return async () => {
    isOver = true;
    look();
    // Node reports the last pauses a moment later.
    await turn();
    pauses.push(...observer.takeRecords());
    observer.disconnect();
    const longest = (times) => Math.max(SHORT_MS, ...times);
    return {
      heldMs: longest(holds.map(({ from, to }) => to - from)),
      workMs: longest(holds.map((hold) => workIn(hold, pauses))),
    };
  };
}

/** The time that our own code worked. Pauses count by the clock, so this may be a little too low if another process had the processor during one. */
function workIn({ from, to, usedMs }, pauses) {
  const paused = pauses.map(
    ({ startTime, duration }) => Math.min(to, startTime + duration) - Math.max(from, startTime),
  );
  return usedMs - paused.reduce((sum, ms) => sum + Math.max(0, ms), 0);
}

/**
 * Watches the main thread's CPU time between two runs of a 1 ms timer, including garbage collection. Unlike `watchLoop` it does not spin, so several
 * processes can use it at the same time. The returned function stops the watch, and returns the longest time in milliseconds.
 */
export function watchHolds() {
  let usedMs = processorMs();
  let longestMs = 0;
  const check = () => {
    const nowMs = processorMs();
    longestMs = Math.max(longestMs, nowMs - usedMs);
    usedMs = nowMs;
  };
  const timer = setInterval(check, 1);
  return () => {
    clearInterval(timer);
    check();
    return longestMs;
  };
}

const SAMPLE_MS = 250;

/** Samples the memory of this process and the delays of its event loop, until `end`. */
export class ProcessWatch {
  #rss = [];
  #sampler;
  #delay = monitorEventLoopDelay({ resolution: 10 });

  /** @param onSample - called with each sample */
  constructor(onSample = () => {}) {
    const sample = () => {
      this.#rss.push(process.memoryUsage.rss());
      onSample();
    };
    sample();
    this.#sampler = setInterval(sample, SAMPLE_MS);
    this.#delay.enable();
  }

  end() {
    clearInterval(this.#sampler);
    this.#delay.disable();
    return { rss: this.#rss, delayP99Ms: this.#delay.percentile(99) / 1e6 };
  }
}

let operations = 0;

/** The number of operations that this process has measured. */
export function operationsDone() {
  return operations;
}

/** Adds the operations of a sample that measures by itself. */
export function countOperations(count) {
  operations += count;
}

// A histogram of latencies. The bucket is the exponent and the top 7 bits of a float's mantissa, so it is less than 1% wide, and counting a call
// takes a few nanoseconds and allocates nothing.
const BUCKET_SHIFT = 16;
const latencies = new Uint32Array(2 ** (31 - BUCKET_SHIFT));
const float = new Float32Array(1);
const floatBits = new Uint32Array(float.buffer);
let timed = 0;

export function countLatency(ms) {
  float[0] = ms;
  latencies[floatBits[0] >>> BUCKET_SHIFT]++;
  timed++;
}

/** Returns the p99 of the latencies that were counted since the last call, in microseconds, or undefined if there were none. */
export function takeP99Us() {
  if (timed === 0) return undefined;
  let left = Math.ceil(timed * 0.99);
  let bucket = -1;
  while (left > 0) left -= latencies[++bucket];
  latencies.fill(0);
  timed = 0;
  floatBits[0] = bucket << BUCKET_SHIFT;
  return float[0] * 1000;
}

/**
 * Repeats `operation` for so long, one at a time.
 *
 * @param shape.legs - 2 counts a round trip as two one-way operations
 * @returns the median of its times, in microseconds
 */
export async function medianOf(operation, { durationMs, count = Number.POSITIVE_INFINITY, legs = 1 }) {
  const times = [];
  const end = performance.now() + durationMs;
  for (let now = performance.now(); now < end && times.length < count; ) {
    await operation();
    const after = performance.now();
    times.push((after - now) / legs);
    now = after;
  }
  operations += times.length * legs;
  for (const ms of times) countLatency(ms);
  return middleOf(times) * 1000;
}

export function middleOf(times) {
  return times.sort((a, b) => a - b)[times.length >> 1];
}

/** Keeps so many operations under way for so long, or until `countMax` are done. @returns operations per second, and their number */
export async function rateOf(operation, { durationMs, inFlight, countMax = Number.POSITIVE_INFINITY }) {
  let count = 0;
  const begin = performance.now();
  const end = begin + durationMs;
  const worker = async () => {
    // One clock reading per call serves as the end of this call, the start of the next, and the check of the deadline.
    for (let now = performance.now(); now < end && count < countMax; count++) {
      await operation();
      const after = performance.now();
      countLatency(after - now);
      now = after;
    }
  };
  await Promise.all(Array.from({ length: inFlight }, worker));
  operations += count;
  return { perSecond: (count / (performance.now() - begin)) * 1000, count };
}

/** Like `rateOf`, for calls that echo a byte array. @returns also the number of replies that had a wrong length */
export async function echoRateOf(call, lengthOf, { bytes, ...shape }) {
  const request = new Uint8Array(bytes).fill(1);
  let wrong = 0;
  const once = async () => {
    if (lengthOf(await call(request)) !== bytes) wrong++;
  };
  const { perSecond } = await rateOf(once, shape);
  return { perSecond, wrong };
}

/** Counts the values that one consumer of a stream gets. */
export class Intake {
  #items = 0;
  #bytes = 0;
  #awaited;

  /** Reads all values until the stream ends. */
  async read(values, bytesOf) {
    for await (const value of values) {
      this.#items++;
      this.#bytes += bytesOf(value);
      if (this.#items === this.#awaited?.count) this.#awaited.resolve();
    }
  }

  /** Resolves when each consumer has so many values, counted from the last call. @returns that time, and the bytes of all consumers */
  static async all(intakes, count) {
    await Promise.all(intakes.map((intake) => intake.#until(count)));
    const doneUs = nowUs();
    return { doneUs, bytes: intakes.reduce((sum, intake) => sum + intake.#take(), 0) };
  }

  #until(count) {
    if (this.#items >= count) return Promise.resolve();
    return new Promise((resolve) => {
      this.#awaited = { count, resolve };
    });
  }

  #take() {
    const bytes = this.#bytes;
    operations += this.#items;
    this.#items = 0;
    this.#bytes = 0;
    this.#awaited = undefined;
    return bytes;
  }
}
