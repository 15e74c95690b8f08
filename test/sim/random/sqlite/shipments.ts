import { defineQueue } from "../../../../src/index.ts";
import { type JobOutbox, openOutbox } from "../../../../src/sqlite/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Home } from "./members.ts";

/** It forgets a job as soon as that is done, so the job's id prevents no second delivery. */
const Receipts = defineQueue<number>("receipts", { keepDoneMs: 0 });

/** Each transfer writes a message, whichever call makes it. */
export const SHIPMENTS_MIGRATION = `
  CREATE TRIGGER ship AFTER INSERT ON transfers BEGIN
    INSERT INTO mosaik_outbox (queue, value) VALUES ('jobs/receipts', new.id);
  END`;

/** Negative, unlike the id of a transfer. */
const messageOf = (request: number): number => -1 - request;

/** An outbox, and a worker on each member. Each transfer, and each order of a callback, must become exactly one job. */
export class Shipments {
  /** By message, the jobs that workers have started. All attempts at one job have the same key and time. A second delivery has a later time. */
  readonly #jobs = new Map<number, Set<string>>();
  readonly #outboxes = new WeakMap<Home, JobOutbox<number>>();
  /** The requests of the shop that have written a message in any run. */
  readonly #requests = new Set<number>();
  /** The messages of those that have committed. */
  #orders: readonly number[] = [];

  start(home: Home, expect: number): void {
    const { node, db } = home;
    const group = node.network.collections.join("jobs", { expect });
    this.#outboxes.set(home, openOutbox(db, group, Receipts));
    group.collection(Receipts).work(({ value, idempotencyKey, dueAtMs }) => {
      this.#jobs.set(value, (this.#jobs.get(value) ?? new Set()).add(`${idempotencyKey} ${dueAtMs}`));
    });
  }

  async addOrder(home: Home, tx: object, request: number): Promise<void> {
    this.#requests.add(request);
    await this.#outboxes.get(home)?.add(tx, messageOf(request));
  }

  /** @param requests - those of the final state */
  expectOrders(requests: readonly number[]): void {
    this.#orders = requests.filter((id) => this.#requests.has(id)).map(messageOf);
  }

  hasAll(transfers: readonly number[]): boolean {
    return [...transfers, ...this.#orders].every((id) => this.#jobs.has(id));
  }

  /** @param transfers - those of the final state @throws RunViolation */
  check(transfers: readonly number[]): void {
    for (const [id, { size }] of this.#jobs) {
      if (size > 1) throw new RunViolation("exactly-once", `message ${id} became ${size} jobs`);
      if (!transfers.includes(id) && !this.#orders.includes(id))
        throw new RunViolation("outcomes", `message ${id} has a job, but was not applied`);
    }
  }
}
