import { assert } from "../assert.ts";
import { type Clock, clockOf, type Env, type Timer } from "../env.ts";
import type { TimedEvent } from "./event-queue.ts";
import type { SeededRandom } from "./seeded-random.ts";

/** 2026-01-01T00:00:00Z, the wall clock at the beginning of each simulation. */
const EPOCH_MS = 1_767_225_600_000;
const MILLION = 1_000_000;

export interface NodeEvent extends TimedEvent {
  readonly node: VirtualNode;
  /** The process of the node that scheduled the event. Events of a crashed process never run. */
  readonly processNumber: number;
  readonly label: string;
  /** Undefined once the event is cancelled. */
  run: (() => void) | undefined;
}

export interface NodeJob {
  readonly node: VirtualNode;
  readonly processNumber: number;
  readonly work: () => Promise<unknown>;
  readonly resolve: (value: unknown) => void;
  readonly reject: (cause: unknown) => void;
}

/** The services of the world that its nodes use. */
export interface NodeHost {
  readonly nowUs: number;
  schedule(delayUs: number, node: VirtualNode, label: string, run: () => void): Timer;
  cancelEventsOf(node: VirtualNode): void;
  submit(job: NodeJob): void;
}

/** One node of a simulated world. It survives crashes: each restart creates a new process with a new `env`. */
export class VirtualNode {
  readonly name: string;
  readonly #host: NodeHost;
  readonly #random: SeededRandom;
  readonly #held: NodeEvent[] = [];
  #processNumber = 0;
  #env: Env;
  #isPaused = false;
  #wallOffsetMs = 0;
  /** The node's clock runs this much faster than the world's since `#rateSinceUs`. */
  #driftPpm = 0;
  #rateSinceUs = 0;
  #localAtRateUs = 0;
  #heldEvents = 0;
  #wallReads = 0;
  #wallJumps = 0;
  #driftedTimers = 0;

  /** @internal Use `VirtualWorld.node`. */
  constructor(host: NodeHost, name: string, random: SeededRandom) {
    this.#host = host;
    this.name = name;
    this.#random = random;
    this.#env = this.#makeEnv();
  }

  /** Counts the node's processes. Timers and results of an earlier process never arrive. */
  get life(): number {
    return this.#processNumber;
  }
  get env(): Env {
    return this.#env;
  }
  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Events that pauses have delayed so far. 0 means that the pauses had no effect. */
  get heldEvents(): number {
    return this.#heldEvents;
  }
  /** Reads of the wall clock so far. A jump of the clock has no effect before the first read. */
  get wallReads(): number {
    return this.#wallReads;
  }
  /** Timers that a drift of the clock made early or late. */
  get driftedTimers(): number {
    return this.#driftedTimers;
  }

  /** Kills the node's process: none of its timers and results arrives. Returns the environment of the next process. */
  crash(): Env {
    this.#processNumber++;
    this.#host.cancelEventsOf(this);
    this.#isPaused = false;
    this.#held.length = 0;
    this.#env = this.#makeEnv();
    return this.#env;
  }

  /** Pauses the process like SIGSTOP: clocks keep running, while timers and input wait until `resume`. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    const held = this.#held.splice(0);
    for (const event of held) {
      // The original event is checked again when it is due, because it may be cancelled in the meantime.
      if (event.run !== undefined) this.#host.schedule(0, this, event.label, () => event.run?.());
    }
  }

  /** Moves the wall clock, as an operator or NTP does. Monotonic time and timers stay as they are. */
  jumpWallClock(byMs: number): void {
    assert(Number.isSafeInteger(byMs), "a wall clock jumps by whole milliseconds");
    this.#wallOffsetMs += byMs;
    this.#wallJumps++;
  }

  get wallJumps(): number {
    return this.#wallJumps;
  }

  /** The sum of all jumps of the wall clock. */
  get wallOffsetMs(): number {
    return this.#wallOffsetMs;
  }

  get driftPpm(): number {
    return this.#driftPpm;
  }

  /** From now on this node's clocks and timers run faster by so many parts per million; slower if negative. */
  setDrift(partsPerMillion: number): void {
    assert(Number.isInteger(partsPerMillion) && Math.abs(partsPerMillion) < MILLION / 2, "a drift is below one half");
    this.#localAtRateUs = this.#localUs();
    this.#rateSinceUs = this.#host.nowUs;
    this.#driftPpm = partsPerMillion;
  }

  /** @internal Delays an event of a paused node. Returns false if the node is not paused. */
  hold(event: NodeEvent): boolean {
    if (!this.#isPaused) return false;
    this.#held.push(event);
    this.#heldEvents++;
    return true;
  }

  #makeEnv(): Env {
    const life = this.#processNumber;
    const clock: Clock = clockOf({
      wallMs: () => {
        this.#wallReads++;
        return EPOCH_MS + Math.floor(this.#localUs() / 1000) + this.#wallOffsetMs;
      },
      monotonicUs: () => this.#localUs(),
    });
    return {
      clock,
      random: this.#random.fork(`life/${life}`),
      world: this.#host,
      after: (delayMs, callback) => {
        const delayUs = this.#worldDelayUs(delayMs);
        if (life !== this.#processNumber || delayUs > Number.MAX_SAFE_INTEGER) return { cancel: () => {} };
        return this.#host.schedule(delayUs, this, "timer", callback);
      },
      compute: <T>(work: () => Promise<T>) =>
        new Promise<T>((resolve, reject) => {
          if (life === this.#processNumber)
            this.#host.submit({
              node: this,
              processNumber: life,
              work,
              resolve: resolve as (value: unknown) => void,
              reject,
            });
        }),
    };
  }

  #localUs(): number {
    return this.#localAtRateUs + this.#applyDrift(this.#host.nowUs - this.#rateSinceUs);
  }

  #applyDrift(worldUs: number): number {
    return worldUs + Math.floor((worldUs * this.#driftPpm) / MILLION);
  }

  /**
   * The shortest world time in which this node's clock advances by `delayMs`. A delay beyond all safe integers, some
   * 285 years, never ends.
   */
  #worldDelayUs(delayMs: number): number {
    assert(!Number.isNaN(delayMs), "a delay is a number of milliseconds");
    const localUs = Math.max(0, Math.ceil(delayMs * 1000));
    if (this.#driftPpm === 0) return localUs;
    this.#driftedTimers++;
    return Math.ceil((localUs * MILLION) / (MILLION + this.#driftPpm));
  }
}
