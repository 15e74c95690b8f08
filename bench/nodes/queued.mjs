// The producer's and the worker's loops, shared by mosaik and BullMQ. Jobs are numbered, so that the worker can tell whether each one ran once.
import { setTimeout as sleep } from "node:timers/promises";
import { countLatency, countOperations, middleOf, nowUs } from "./measure.mjs";

/** With this text, a job has about 100 bytes as JSON. */
const TEXT = "v".repeat(62);
/** The pause between jobs whose latency is measured, so that each one finds an idle worker. */
const PAUSE_MS = 5;
/** A worker that has not had all its jobs by then reports the rest as lost. */
const GIVE_UP_MS = 45_000;

export const jobOf = (number, sentUs = 0) => ({ number, sentUs, text: TEXT });

/** A subclass has `add(value)`, `addBulk(from, count)`, `startWorker(handler, concurrency)`, which returns `{ ready, close }`, and `counts()`. */
export class Queued {
  #finished;

  /** @returns jobs per second */
  async addSingly({ from, count }, inFlight) {
    let next = from;
    const beganMs = performance.now();
    const loop = async () => {
      for (let nowMs = beganMs; next < from + count; ) {
        await this.add(jobOf(next++));
        const afterMs = performance.now();
        countLatency(afterMs - nowMs);
        nowMs = afterMs;
      }
    };
    await Promise.all(Array.from({ length: inFlight }, loop));
    countOperations(count);
    return (count / (performance.now() - beganMs)) * 1000;
  }

  /** @returns jobs per second */
  async addInBulk({ from, count }) {
    const beganMs = performance.now();
    await this.addBulk(from, count);
    countOperations(count);
    return (count / (performance.now() - beganMs)) * 1000;
  }

  /** Adds jobs that carry the time of their `add`. */
  async trickle({ from, count }) {
    for (let number = from; number < from + count; number++) {
      await sleep(PAUSE_MS);
      await this.add(jobOf(number, nowUs()));
    }
  }

  /**
   * Starts a worker that closes after these jobs. The clock runs from the start of one job to that of another.
   *
   * @param untimed - the number of jobs before the first timed one and after the last, while the slots fill and the backlog runs out
   */
  async work({ from, count }, concurrency, untimed) {
    const hasRun = new Uint8Array(count);
    const delaysUs = [];
    let [started, wrong, beganMs, endedMs] = [0, 0, 0, 0];
    let close;
    const closed = new Promise((resolve) => {
      close = () => resolve(worker.close());
    });
    const handler = async ({ number, sentUs, text }) => {
      if (sentUs > 0) delaysUs.push(nowUs() - sentUs);
      if (hasRun[number - from] === 0 && text === TEXT) hasRun[number - from] = 1;
      else wrong++;
      if (started === untimed) beganMs = performance.now();
      if (started === count - untimed) endedMs = performance.now();
      if (++started === count) close();
    };
    const worker = this.startWorker(handler, concurrency);
    const timer = setTimeout(close, GIVE_UP_MS);
    this.#finished = closed.then(() => {
      clearTimeout(timer);
      wrong += Math.max(0, count - started);
      countOperations(count);
      for (const us of delaysUs) countLatency(us / 1000);
      return { perSecond: ((count - 2 * untimed) / (endedMs - beganMs)) * 1000, delayUs: middleOf(delaysUs), wrong };
    });
    await worker.ready;
  }

  /** Waits until the worker has closed. @returns its rate, the median delay, and the number of lost, repeated or damaged jobs */
  finished() {
    return this.#finished;
  }
}
