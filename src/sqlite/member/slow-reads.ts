/**
 * Schedules the reads that the engine has stopped as slow. The oldest one runs to its end. The others take turns on the
 * remaining thread: a read that outlasts its time slice while another waits is preempted, and starts again once it is
 * the oldest. So no number of reports can keep out a short read.
 */
import type { Env } from "../../env/index.ts";
import type { ReadOutcome } from "../file/messages.ts";
import { READERS_MAX, type ReadViews, type ViewKey } from "../file/read-views.ts";
import { isStopped } from "../file/stoppable-read.ts";
import type { OpenCall } from "../open-calls.ts";
import type { SqlRead } from "../sql/commands.ts";
import type { EngineClient } from "./engine-client.ts";
import type { LinkEvents, ReaderLink } from "./engine-link.ts";
import { ReaderThread } from "./reader-thread.ts";

export interface SlowRead {
  readonly read: SqlRead;
  /** The engine's answer, which names a state that was recent enough for the read. */
  readonly stopped: ReadOutcome;
  readonly isWeak: boolean;
  readonly isRetry: boolean;
}

interface Job extends SlowRead {
  readonly resolve: (outcome: ReadOutcome | undefined) => void;
}

export interface SlowReadsOptions {
  readonly env: Pick<Env, "after">;
  readonly engine: Pick<EngineClient, "call" | "newId" | "wake">;
  readonly views: ReadViews;
  readonly connect: (events: LinkEvents) => ReaderLink;
  /** How far the steps that the engine has been given confirm the file. */
  readonly confirmedPosition: () => number;
}

export class SlowReads {
  readonly #options: SlowReadsOptions;
  readonly #threads: readonly ReaderThread[];
  /** In the order of arrival. Each belongs to an open call, which bounds their number and their wait. */
  readonly #jobs = new Set<Job>();
  /** The jobs that have not had a thread yet. */
  readonly #untried = new Set<Job>();
  /** By slot. An abandoned job stays until its thread has stopped it. */
  readonly #running: (Job | undefined)[] = [];

  constructor(options: SlowReadsOptions) {
    this.#options = options;
    this.#threads = Array.from({ length: READERS_MAX }, () => new ReaderThread(options.env, options.connect));
  }

  /**
   * Runs a read until its call ends.
   *
   * @returns undefined if it got no view or lost it. The caller must then catch up and start again
   */
  run(call: Pick<OpenCall, "onEnd">, read: SlowRead): Promise<ReadOutcome | undefined> {
    return new Promise((resolve) => {
      const job: Job = { ...read, resolve };
      this.#jobs.add(job);
      this.#untried.add(job);
      call.onEnd(() => {
        this.#finish(job, undefined);
        this.#dispatch();
      });
      this.#dispatch();
    });
  }

  async close(): Promise<void> {
    for (const job of this.#jobs) this.#finish(job, undefined);
    await Promise.all(this.#threads.map((thread) => thread.stop()));
  }

  #dispatch(): void {
    const [oldest] = this.#jobs;
    for (const slot of this.#threads.keys()) {
      const [next] = this.#running.includes(oldest) ? this.#untried : this.#jobs;
      if (next !== undefined && this.#running[slot] === undefined) void this.#start(slot, next);
    }
    for (const [slot, job] of this.#running.entries())
      this.#options.views.setContended(slot, job !== oldest && this.#untried.size > 0);
  }

  async #start(slot: number, job: Job): Promise<void> {
    const { engine, views } = this.#options;
    const key = { slot, id: engine.newId() };
    this.#running[slot] = job;
    this.#untried.delete(job);
    views.request(key);
    // The engine reports a lasting error when it gets the read again.
    const outcome = await this.#runOnView(key, job).catch(() => undefined);
    if (outcome === undefined || !isStopped(outcome)) this.#finish(job, outcome);
    // A stopped read that still has its view was preempted, and keeps its place.
    else if (!views.isOpen(key)) this.#finish(job, undefined);
    views.release(slot);
    this.#running[slot] = undefined;
    // A checkpoint may be waiting for the view.
    engine.wake();
    this.#dispatch();
  }

  async #runOnView(key: ViewKey, { read, stopped, isWeak, isRetry }: Job): Promise<ReadOutcome | undefined> {
    const { engine, views, confirmedPosition } = this.#options;
    const positionMax = isWeak ? Number.POSITIVE_INFINITY : confirmedPosition();
    const request = { ...key, history: stopped.history ?? "", positionMin: stopped.position, positionMax, isRetry };
    const view = await engine.call("openView", [request], { mayOvertake: isWeak });
    if (view === undefined || !views.isOpen(view)) return undefined;
    const outcome = await this.#threads[key.slot]?.run({ read, view });
    return outcome && { ...outcome, position: view.position };
  }

  #finish(job: Job, outcome: ReadOutcome | undefined): void {
    const slot = this.#running.indexOf(job);
    if (slot >= 0) this.#options.views.release(slot);
    this.#jobs.delete(job);
    this.#untried.delete(job);
    job.resolve(outcome);
  }
}
