import { defineQueue } from "../../../../src/index.ts";
import { OUTBOX_MIGRATION, openOutbox } from "../../../../src/sqlite/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Home } from "./members.ts";

/** It forgets a job as soon as that is done, so the job's id prevents no second delivery. */
const Receipts = defineQueue<number>("receipts", { keepDoneMs: 0 });

/** Each transfer writes a message, whichever call makes it. */
export const SHIPMENTS_MIGRATION = `${OUTBOX_MIGRATION};
  CREATE TRIGGER ship AFTER INSERT ON transfers BEGIN
    INSERT INTO mosaik_outbox (queue, value) VALUES ('jobs/receipts', new.id);
  END`;

/** An outbox, and a worker on each member. Each transfer must become exactly one job. */
export class Shipments {
  /** By transfer, the jobs that workers have started. All attempts at one job have the same key and time. A second delivery has a later time. */
  readonly #jobs = new Map<number, Set<string>>();

  start({ node, db }: Home, expect: number): void {
    const group = node.network.collections.join("jobs", { expect });
    openOutbox(db, group, Receipts);
    group.collection(Receipts).work(({ value, idempotencyKey, dueAtMs }) => {
      this.#jobs.set(value, (this.#jobs.get(value) ?? new Set()).add(`${idempotencyKey} ${dueAtMs}`));
    });
  }

  hasAll(transfers: readonly number[]): boolean {
    return transfers.every((id) => this.#jobs.has(id));
  }

  /** @param transfers - those of the final state @throws RunViolation */
  check(transfers: readonly number[]): void {
    for (const [id, { size }] of this.#jobs) {
      if (size > 1) throw new RunViolation("exactly-once", `transfer ${id} became ${size} jobs`);
      if (!transfers.includes(id)) throw new RunViolation("outcomes", `transfer ${id} has a job, but was not applied`);
    }
  }
}
