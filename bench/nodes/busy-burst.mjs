// A member of `busy-burst`, with one map in memory and default options. It uses only the public API.
import { randomBytes } from "node:crypto";
import { BaseMember } from "./base-member.mjs";
import { built } from "./measure.mjs";

const { defineMap, MosaikError } = await built("index.js");

const Values = defineMap("values");
/** Keeps the largest burst within the local queue of writes, which rejects the excess even on an idle host. */
const IN_FLIGHT_MAX = 2_000;

export class BusyMember extends BaseMember {
  #nextTask;

  async join(expect) {
    this.group = this.network.collections.join("bench", { expect, leadership: this.options.leadership });
    await this.group.when.online();
  }

  /** Runs tasks back to back, with one event-loop tick between two. They wait instead of computing, so that members do not compete for cores. */
  startTasks(taskMs) {
    const cell = new Int32Array(new SharedArrayBuffer(4));
    const runTask = () => {
      Atomics.wait(cell, 0, 0, taskMs);
      this.#nextTask = setImmediate(runTask);
    };
    this.#nextTask = setImmediate(runTask);
  }

  stopTasks() {
    clearImmediate(this.#nextTask);
  }

  /** Writes `count` keys concurrently. @returns the milliseconds until all writes have settled, and how many failed */
  async burst(count, bytes, timeoutMs) {
    const [values, value] = [this.group.collection(Values), randomBytes(bytes)];
    const startMs = performance.now();
    let [nextKey, failed] = [0, 0];
    const countFailure = (error) => {
      if (!MosaikError.is(error)) throw error;
      failed++;
    };
    const writeKeys = async () => {
      while (nextKey < count) await values.set(nextKey++, value, { timeoutMs }).catch(countFailure);
    };
    await Promise.all(Array.from({ length: IN_FLIGHT_MAX }, writeKeys));
    return { ms: performance.now() - startMs, failed };
  }

  /** The number of keys, once this member has caught up. */
  async size() {
    await this.group.sync({ timeoutMs: 50_000 });
    return this.group.collection(Values).size;
  }
}
