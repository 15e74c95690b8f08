// The workload of the steady benchmark.
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers";
import { countOperations } from "./measure.mjs";

const VALUE = "v".repeat(1_000);
/** etcd allows 128 operations in a transaction. */
const BULK = { keys: 125, inFlight: 8 };

// mosaik keeps the `setTimeout` that `node:timers` has when it is loaded. The workload uses the global one, which is not counted.
let timersStarted = 0;
const startTimer = timers.setTimeout;
timers.setTimeout = Object.assign((...call) => {
  timersStarted++;
  return startTimer(...call);
}, startTimer);
syncBuiltinESMExports();

/** Subclasses have `set(key, value)` and `setAll(pairs)`. Clients of servers also have `compact()`. */
export class Steady {
  #keys = 0;
  #nextBulkKey = 0;
  #blocker;
  #stop;

  /** Fills the state with so many keys, which all later writes replace. */
  async prepareSteady(keys) {
    this.#keys = keys;
    await this.writeInBulk(keys);
  }

  async writeInBulk(count) {
    const end = this.#nextBulkKey + count;
    const pair = () => [`large-${this.#nextBulkKey++ % this.#keys}`, VALUE];
    const worker = async () => {
      while (this.#nextBulkKey < end) await this.setAll(Array.from({ length: BULK.keys }, pair));
    };
    await Promise.all(Array.from({ length: BULK.inFlight }, worker));
  }

  /** Writes random keys at this rate, however slow the answers are. Latency counts from when a write was due, so a stall counts for every write that it delays. */
  startSteady(perSecond) {
    const startMs = performance.now();
    const times = [];
    let [count, timer, onEnd, failure] = [0];
    const write = (dueMs) => {
      const end = (error) => {
        failure ??= error;
        if (times.push(performance.now() - dueMs) === count) onEnd?.();
      };
      this.set(`large-${Math.floor(Math.random() * this.#keys)}`, VALUE).then(() => end(), end);
    };
    const nextMs = () => startMs + (count * 1_000) / perSecond;
    const writeDue = () => {
      for (const nowMs = performance.now(); nextMs() <= nowMs; count++) write(nextMs());
      timer = setTimeout(writeDue, Math.max(1, Math.ceil(nextMs() - performance.now())));
    };
    writeDue();
    this.#stop = async () => {
      clearTimeout(timer);
      if (times.length < count) await new Promise((resolve) => (onEnd = resolve));
      if (failure !== undefined) throw failure;
      return Float64Array.from(times).sort();
    };
  }

  /** Waits for the writes in flight. @returns the latencies in milliseconds @throws if a write failed */
  async stopSteady() {
    const times = await this.#stop();
    countOperations(times.length);
    const at = (share) => times[Math.ceil(share * times.length) - 1];
    return { p50: at(0.5), p99: at(0.99), max: at(1) };
  }

  /** How many timers mosaik has started in this process. */
  timersStarted() {
    return timersStarted;
  }

  /** Blocks the event loop periodically, or stops that. It waits instead of computing, so that busy applications do not compete for cores. */
  block(period) {
    clearInterval(this.#blocker);
    if (!period) return;
    const cell = new Int32Array(new SharedArrayBuffer(4));
    this.#blocker = setInterval(() => Atomics.wait(cell, 0, 0, period.ms), period.everyMs);
  }
}
