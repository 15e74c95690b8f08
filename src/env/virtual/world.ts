import { setImmediate } from "node:timers";
import { assert } from "../assert.ts";
import type { Env, Timer } from "../env.ts";
import { setSimulatedEnv } from "../real/running-env.ts";
import { EventQueue } from "./event-queue.ts";
import { type NodeEvent as Event, type NodeJob as Job, type NodeHost, VirtualNode } from "./node.ts";
import { SeededRandom } from "./seeded-random.ts";
import {
  armTripwire,
  checkCryptoJobs,
  disarmTripwire,
  enterWindow,
  leaveWindow,
  type TripwireTarget,
} from "./tripwire.ts";

const MILLION = 1_000_000;
/** Macrotasks requested per batch, because an event-loop iteration costs more than an event. */
const TURNS_PER_BATCH = 64;

/** Thrown when a simulation ends before its scenario has finished. */
export class SimulationError extends Error {
  override readonly name = "SimulationError";
  /**
   * `stalled`: no events are left, or the event or time limit was reached. `leak`: the scenario used the real clock,
   * network, disk or randomness.
   */
  readonly verdict: "stalled" | "leak";
  constructor(verdict: "stalled" | "leak", message: string) {
    super(`${verdict}: ${message}`);
    this.verdict = verdict;
  }
}

export interface VirtualWorldOptions {
  readonly seed: number;
  /** The run fails as `stalled` after this many events, which suggests a livelock. Default: 20 million. */
  readonly eventsMax?: number | undefined;
  /** The run fails as `stalled` after this much virtual time. Default one hour. */
  readonly virtualMsMax?: number | undefined;
  /** Called with each event before it runs, for the trace. */
  readonly onEvent?: ((timeUs: number, node: string, label: string) => void) | undefined;
}

/**
 * A simulated world: virtual time in whole microseconds, seeded randomness, and any number of nodes that can be paused
 * and crashed.
 *
 * Each event runs in a separate macrotask, so all its microtasks and ticks finish before the next event starts. Time
 * only advances between events. Several worlds may run interleaved in one process without affecting each other.
 */
export class VirtualWorld implements TripwireTarget, NodeHost {
  readonly random: SeededRandom;
  readonly #queue = new EventQueue<Event>();
  readonly #nodes = new Map<string, VirtualNode>();
  readonly #options: VirtualWorldOptions;
  #nowUs = 0;
  #sequence = 0;
  #events = 0;
  #jobs: Job[] = [];
  #isInEvent = false;
  #isBatchOver = false;
  /** How the run ended: the story settled, or the cause of a failure. Undefined while it runs. */
  #end: { readonly cause: unknown } | "settled" | undefined;
  #onEnd: (() => void) | undefined;

  constructor(options: VirtualWorldOptions) {
    this.#options = options;
    this.random = new SeededRandom(options.seed);
  }

  /** Virtual time since the beginning of the world, in microseconds. */
  get nowUs(): number {
    return this.#nowUs;
  }
  /** Events that ran so far. */
  get events(): number {
    return this.#events;
  }

  /** Returns the node of this name, and creates it at the first call. */
  node(name: string): VirtualNode {
    let node = this.#nodes.get(name);
    if (node === undefined) {
      node = new VirtualNode(this, name, this.random.fork(`node/${name}`));
      this.#nodes.set(name, node);
    }
    return node;
  }

  /** The environment of the node's present process. */
  env(name: string): Env {
    return this.node(name).env;
  }

  /** Ends the run with this cause after the present event. Only the first cause is kept. */
  fail(cause: unknown): void {
    if (this.#end === undefined || this.#end === "settled") this.#end = { cause };
  }

  onLeak(what: string): void {
    this.fail(new SimulationError("leak", what));
  }

  onUncaught(cause: unknown): void {
    this.fail(cause);
  }

  /**
   * Runs the story, and every event that it causes, until its promise settles. Events that are pending then wait for
   * the next `run`.
   *
   * @throws the story's own error; the cause given to `fail`; SimulationError
   */
  async run<T>(story: () => Promise<T>): Promise<T> {
    assert(this.#onEnd === undefined, "a world runs one story at a time");
    this.#end = undefined;
    let result: { readonly value: T } | undefined;
    this.schedule(0, this.node("sim"), "story", () => {
      story().then(
        (value) => {
          result = { value };
          this.#end ??= "settled";
        },
        (cause: unknown) => this.fail(cause),
      );
    });
    armTripwire();
    try {
      await new Promise<void>((resolve) => {
        this.#onEnd = resolve;
        this.#scheduleBatch();
      });
    } finally {
      this.#onEnd = undefined;
      disarmTripwire();
    }
    const end = this.#end as { readonly cause: unknown } | "settled" | undefined;
    if (end !== "settled" && end !== undefined) throw end.cause;
    assert(result !== undefined, "a settled story has a result");
    return result.value;
  }

  /** Schedules an event of a node by the world's clock, for the simulator's own work. Nodes use `env.after`. */
  schedule(delayUs: number, node: VirtualNode, label: string, run: () => void): Timer {
    assert(Number.isSafeInteger(delayUs) && delayUs >= 0, "a delay is a whole number of microseconds");
    const event: Event = {
      timeUs: this.#nowUs + delayUs,
      sequence: this.#sequence++,
      node,
      processNumber: node.life,
      label,
      run,
    };
    this.#queue.push(event);
    return {
      cancel: () => {
        event.run = undefined;
      },
    };
  }

  /** The timers of a crashed process would otherwise keep it in memory until they are due. */
  cancelEventsOf(node: VirtualNode): void {
    for (const event of this.#queue.all) if (event.node === node) event.run = undefined;
  }

  /** Takes a job of a node that leaves the main thread. */
  submit(job: Job): void {
    this.#jobs.push(job);
  }

  /** All turns of a batch run in one phase of the event loop, so only their own microtasks run between them. */
  #scheduleBatch(): void {
    this.#isBatchOver = false;
    setImmediate(() => {
      enterWindow(this);
      this.#runNextEvent();
    });
    for (let i = 1; i < TURNS_PER_BATCH; i++) setImmediate(() => this.#runNextEvent());
    setImmediate(() => this.#endBatch());
  }

  #runNextEvent(): void {
    this.#finishEvent();
    if (this.#isBatchOver) return;
    if (this.#end !== undefined || this.#jobs.length > 0) {
      this.#isBatchOver = true;
      return;
    }
    const event = this.#nextEvent();
    if (event === undefined) {
      this.fail(new SimulationError("stalled", `nothing is left to happen at ${this.#nowUs / 1000} ms`));
      this.#isBatchOver = true;
      return;
    }
    this.#isInEvent = true;
    this.#events++;
    this.#nowUs = event.timeUs;
    setSimulatedEnv(event.node.env);
    if (this.#failIfOverLimit()) return;
    try {
      this.#options.onEvent?.(event.timeUs, event.node.name, event.label);
      event.run?.();
    } catch (cause) {
      this.fail(cause);
    }
  }

  #failIfOverLimit(): boolean {
    const { eventsMax = 20 * MILLION, virtualMsMax = 3_600_000 } = this.#options;
    if (this.#events <= eventsMax && this.#nowUs <= virtualMsMax * 1000) return false;
    this.fail(new SimulationError("stalled", `still running after ${this.#events} events, ${this.#nowUs / 1000} ms`));
    return true;
  }

  #nextEvent(): Event | undefined {
    for (;;) {
      const event = this.#queue.pop();
      if (event === undefined) return undefined;
      if (event.run === undefined || event.processNumber !== event.node.life) continue;
      if (!event.node.hold(event)) return event;
    }
  }

  /** Called when all microtasks of the last event are done. */
  #finishEvent(): void {
    if (!this.#isInEvent) return;
    this.#isInEvent = false;
    checkCryptoJobs();
  }

  #endBatch(): void {
    this.#finishEvent();
    leaveWindow();
    setSimulatedEnv(undefined);
    if (this.#end !== undefined) this.#onEnd?.();
    else if (this.#jobs.length > 0) this.#runJobs();
    else this.#scheduleBatch();
  }

  /**
   * Waits for all jobs while virtual time stands still. Their results arrive in the order of submission, so each run
   * has the same history.
   */
  #runJobs(): void {
    const jobs = this.#jobs;
    this.#jobs = [];
    void Promise.allSettled(jobs.map(async ({ work }) => work())).then((results) => {
      results.forEach((result, i) => {
        const { node, processNumber: life, resolve, reject } = jobs[i] as Job;
        if (node.life !== life) return;
        this.schedule(0, node, "compute", () => {
          if (result.status === "fulfilled") resolve(result.value);
          else reject(result.reason);
        });
      });
      this.#scheduleBatch();
    });
  }
}
