import { deepEqual } from "node:assert/strict";
import type * as Mosaik from "../../../src/index.ts";

/** The counter that all nodes increment under one lock. Every other counter belongs to one node. */
const LOCKED = "under the lock";
/** The counter that every job increments as it finishes, on any node. */
const JOBS = "jobs";
const BURST = 8;

/** Load on a group of collections, which counts its acknowledged writes. */
export class Counters {
  readonly acknowledged: Record<string, number> = {};
  readonly #group: Mosaik.CollectionGroup;
  readonly #counts: Mosaik.ReplicatedMap<string, number>;
  readonly #sessions: Mosaik.ReplicatedMap<string, object>;
  readonly #locks: Mosaik.Locks<string>;
  readonly #deadline: Mosaik.Deadline;

  constructor({ defineMap, defineLocks }: typeof Mosaik, group: Mosaik.CollectionGroup, deadline: Mosaik.Deadline) {
    this.#group = group;
    this.#counts = group.collection(defineMap<string, number>("counts"));
    this.#sessions = group.collection(defineMap<string, object>("sessions"));
    this.#locks = group.collection(defineLocks("locks"));
    this.#deadline = deadline;
  }

  async increment(key: string): Promise<void> {
    await this.#counts.increment(key, 1, this.#deadline);
    this.acknowledged[key] = (this.acknowledged[key] ?? 0) + 1;
  }

  /** Sends writes of several kinds in one tick, and checks the result of each. */
  async burst(key: string): Promise<void> {
    const before = this.acknowledged[key] ?? 0;
    const sums = Array.from({ length: BURST }, (_, at) => before + at + 1);
    const written = await Promise.all(
      sums.flatMap((sum) => [
        this.#sessions.set(key, { sum }, { ttlMs: 600_000 }),
        this.#counts.increment(key),
        this.#sessions.delete(key),
      ]),
    );
    deepEqual(
      written.map(({ result }) => result),
      sums.flatMap((sum) => [true, sum, true]),
    );
    this.acknowledged[key] = before + BURST;
  }

  /** Starts a worker. @returns a function that runs one job, on the worker of any node */
  work({ defineQueue }: typeof Mosaik): () => Promise<void> {
    const tasks = this.#group.collection(defineQueue<null>("tasks"));
    tasks.work((job) => job.finish((on) => void on(this.#counts).increment(JOBS)));
    return async () => {
      await tasks.run(null);
      this.acknowledged[JOBS] = (this.acknowledged[JOBS] ?? 0) + 1;
    };
  }

  /** Reads and writes in two unconditional steps, so the counter loses an update if two nodes ever hold the lock together. */
  async incrementUnderLock(): Promise<void> {
    await this.#locks.run(LOCKED, () => this.#counts.set(LOCKED, (this.#counts.get(LOCKED) ?? 0) + 1, this.#deadline));
    this.acknowledged[LOCKED] = (this.acknowledged[LOCKED] ?? 0) + 1;
  }

  async read(): Promise<Record<string, number>> {
    await this.#group.sync(this.#deadline);
    return Object.fromEntries(this.#counts);
  }
}

/** The acknowledged writes of all nodes. */
export class Tally {
  readonly #counts = new Map<string, number>();

  add(acknowledged: Readonly<Record<string, number>> = {}): void {
    for (const [key, count] of Object.entries(acknowledged))
      this.#counts.set(key, (this.#counts.get(key) ?? 0) + count);
  }

  /** Lists the counters that lost an acknowledged write, or applied one twice. */
  differences(read: Readonly<Record<string, number>>): string[] {
    return [...this.#counts]
      .filter(([key, count]) => read[key] !== count)
      .map(([key, count]) => `the counter "${key}" is ${read[key] ?? 0} after ${count} acknowledged writes`);
  }

  get summary(): string {
    const total = [...this.#counts.values()].reduce((sum, count) => sum + count, 0);
    return `${total} writes to collections were acknowledged, ${this.#counts.get(LOCKED) ?? 0} of them under a lock and ${this.#counts.get(JOBS) ?? 0} by jobs`;
  }
}
