/**
 * Reports messages that the database has deleted as delivered, but that the queue's group lacks. The group counts what it receives, and the database
 * stores that count when it deletes the rows, so the database's count is higher only if the group has gone back in time.
 */
import { ReceivedCounts } from "../../collections/index.ts";
import { READ_COUNT } from "../sql/outbox-table.ts";
import type { RelayOptions } from "./relay.ts";

const REPORT_MS = 30 * 60_000;

export class LossDetector {
  /** The name under which the database stores its count. */
  readonly counter: string;
  readonly #options: RelayOptions;
  readonly #record: string;

  /** @param record - the outbox's key in `ReceivedCounts` */
  constructor(options: RelayOptions, record: string) {
    this.#options = options;
    this.#record = record;
    this.counter = `_mosaik_delivered:${options.database.group.name}/${options.name}`;
  }

  get received(): number {
    return this.#options.group.collection(ReceivedCounts).get(this.#record) ?? 0;
  }

  async checkWhenOnline(): Promise<void> {
    const { database, group, internals, signal } = this.#options;
    await database.when.online({ signal });
    await group.when.online({ signal });
    const { rows } = await internals.plainScope.query<{ seq: number }>(READ_COUNT, [this.counter], { signal });
    await this.check(rows[0]?.seq ?? 0);
  }

  /** Reports a loss, and then raises the group's count, so that a restart does not report it again. @param delivered - the database's count */
  async check(delivered: number): Promise<void> {
    const { database, group, internals, name, signal } = this.#options;
    if (this.received < delivered) await group.sync({ signal });
    const missing = delivered - this.received;
    if (missing <= 0) return;
    const message =
      `\`${name}\` lacks ${missing} of the outbox messages that database \`${database.group.name}\` has delivered, because its group ` +
      "was restored from an older backup or has lost data: add the jobs of the latest rows again, unless they have run";
    internals.member.problems.begin("outbox-lost", name, message, { lastsMs: REPORT_MS });
    await group.transaction(
      (on) => {
        if (this.received < delivered) on(group.collection(ReceivedCounts)).set(this.#record, delivered);
      },
      { signal },
    );
  }
}
