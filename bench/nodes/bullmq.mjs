// BullMQ's producer or worker. It is not a dependency of this package, so its folder is passed as an option.
import { createRequire } from "node:module";
import { join } from "node:path";
import { jobOf, Queued } from "./queued.mjs";

const QUEUE = "jobs";
const BATCH = 1_000;
/** With several batches in flight, the client prepares one while Redis stores another. */
const BATCHES_IN_FLIGHT = 4;

export class BullClient extends Queued {
  #bullmq;
  #connection;
  #keptJobs;
  #queue;

  constructor({ folder, port, keptJobs }) {
    super();
    this.#bullmq = createRequire(join(folder, "package.json"))("bullmq");
    this.#connection = { host: "127.0.0.1", port, maxRetriesPerRequest: null };
    this.#keptJobs = keptJobs;
    this.#queue = new this.#bullmq.Queue(QUEUE, { connection: this.#connection });
    // The server may still be starting, and the client reconnects by itself.
    this.#queue.on("error", () => {});
  }

  async start() {
    await this.#queue.waitUntilReady();
  }

  add(value) {
    return this.#queue.add("job", value);
  }

  async addBulk(from, count) {
    let next = from;
    const loop = async () => {
      while (next < from + count) {
        const length = Math.min(BATCH, from + count - next);
        await this.#queue.addBulk(Array.from({ length }, () => ({ name: "job", data: jobOf(next++) })));
      }
    };
    await Promise.all(Array.from({ length: BATCHES_IN_FLIGHT }, loop));
  }

  startWorker(handler, concurrency) {
    const options = { connection: this.#connection, concurrency, removeOnComplete: { count: this.#keptJobs } };
    const worker = new this.#bullmq.Worker(QUEUE, (job) => handler(job.data), options);
    return { ready: worker.waitUntilReady(), close: () => worker.close() };
  }

  async counts() {
    const { waiting, active, delayed, failed } = await this.#queue.getJobCounts();
    return { waiting, others: active + delayed + failed };
  }
}
