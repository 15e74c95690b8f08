import { clearTimeout, setTimeout } from "node:timers";
import { Worker } from "node:worker_threads";
import { LIMITS } from "../../env/index.ts";
import { type Collateral, undecided } from "./collateral.ts";

/** A job takes about 150 ms, and the first one also loads the package. */
const JOB_MS_MAX = 30_000;
const IDLE_MS_MAX = 30_000;

/** A text, so that it needs no separate file and no compiler or bundler changes it. */
const PROGRAM = `
const { parentPort, workerData } = require("node:worker_threads");
const { QuoteVerifier } = require(workerData);
parentPort.on("message", ({ root, quote, collateral, atMs }) => {
  try {
    const report = new QuoteVerifier(Buffer.from(root)).verify(Buffer.from(quote), collateral, atMs / 1000);
    parentPort.postMessage({ status: report.status, advisories: report.advisory_ids });
  } catch (error) {
    parentPort.postMessage({ error: String(error?.message).slice(0, 200) });
  }
});`;

export interface QvlJob {
  readonly root: Uint8Array;
  readonly quote: Uint8Array;
  readonly collateral: Collateral & { readonly pck_certificate_chain?: string };
  readonly atMs: number;
}

export type QvlAnswer =
  | { readonly status: string; readonly advisories: readonly string[] }
  | { readonly error: string };

interface QueuedJob {
  readonly job: QvlJob;
  resolve(answer: QvlAnswer): void;
  reject(reason: Error): void;
}

/**
 * Runs dcap-qvl in a worker thread, one job at a time. The thread starts on demand, and keeps the process alive only
 * while it has work.
 */
export class QvlThread {
  readonly #path: string;
  readonly #times: { readonly jobMs: number; readonly idleMs: number };
  /**
   * The jobs of each source. Sources take turns, so a busy one delays each of the others by one job at most. No list is
   * empty.
   */
  readonly #bySource = new Map<string, QueuedJob[]>();
  #worker: Worker | undefined;
  #current: QueuedJob | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(path: string, times = { jobMs: JOB_MS_MAX, idleMs: IDLE_MS_MAX }) {
    this.#path = path;
    this.#times = times;
  }

  /** @throws TicketObjection, undecided: the queue is full, or the thread failed */
  run(source: string, job: QvlJob): Promise<QvlAnswer> {
    return new Promise((resolve, reject) => {
      const jobs = this.#bySource.get(source) ?? [];
      if (jobs.length >= LIMITS.tdxQueuePerProcessorMax || !this.#tryFreeQueueSlot(jobs)) throw busy();
      jobs.push({ job, resolve, reject });
      this.#bySource.set(source, jobs);
      if (this.#current === undefined) this.#runNextJob();
    });
  }

  /** In a full queue, the source with the most jobs gives up a slot to one with fewer. */
  #tryFreeQueueSlot(own: readonly QueuedJob[]): boolean {
    const lists = [...this.#bySource.values()];
    if (lists.reduce((sum, { length }) => sum + length, 0) < LIMITS.tdxQueueMax) return true;
    const longest = lists.reduce((one, other) => (other.length > one.length ? other : one));
    if (longest.length <= own.length + 1) return false;
    longest.pop()?.reject(busy());
    return true;
  }

  #runNextJob(): void {
    clearTimeout(this.#timer);
    const [source, jobs] = this.#bySource.entries().next().value ?? [];
    this.#current = jobs?.shift();
    if (source === undefined || jobs === undefined || this.#current === undefined) {
      this.#worker?.unref();
      this.#timer = setTimeout(() => this.#terminateWorker(), this.#times.idleMs).unref();
      return;
    }
    this.#bySource.delete(source);
    if (jobs.length > 0) this.#bySource.set(source, jobs);
    this.#timer = setTimeout(() => this.#failCurrentJob("did not finish in time"), this.#times.jobMs);
    try {
      this.#worker ??= this.#startWorker();
      this.#worker.ref();
      this.#worker.postMessage(this.#current.job);
    } catch (cause) {
      this.#failCurrentJob("cannot start a worker thread", cause);
    }
  }

  #startWorker(): Worker {
    // The process's flags and `NODE_OPTIONS` could preload the application's code, or make the program an ES module.
    // Yarn's Plug'n'Play needs its own preload to find any package.
    const hasPlugAndPlay = "pnp" in process.versions;
    const worker = new Worker(PROGRAM, {
      eval: true,
      workerData: this.#path,
      execArgv: [],
      ...(hasPlugAndPlay ? {} : { env: {} }),
    });
    const onEnd = (cause: unknown): void => {
      if (this.#worker === worker) this.#failCurrentJob("crashed", cause);
    };
    worker.on("error", onEnd).on("exit", onEnd);
    return worker.on("message", (answer: QvlAnswer) => {
      if (this.#worker !== worker) return;
      this.#current?.resolve(answer);
      this.#runNextJob();
    });
  }

  #failCurrentJob(what: string, cause?: unknown): void {
    this.#terminateWorker();
    this.#current?.reject(undecided(`the quote verifier ${what}`, cause));
    this.#runNextJob();
  }

  #terminateWorker(): void {
    void this.#worker?.terminate();
    this.#worker = undefined;
  }
}

function busy(): Error {
  return undecided("too many quotes are waiting to be verified");
}
