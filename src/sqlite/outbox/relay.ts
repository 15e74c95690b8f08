/**
 * Turns the outbox's rows into jobs, and then deletes them. The queue's group records how far it has come in the same command as the jobs, so any
 * member may deliver any row at any time, and it still becomes one job.
 */
import { type CollectionGroup, defineMap, EncodedJobValue, type Queue } from "../../collections/index.ts";
import { type Env, endsWithin, MosaikError } from "../../env/index.ts";
import { untagged } from "../../typed-json/index.ts";
import type { DatabaseInternals } from "../handle/database.ts";
import { DELETE, FIRST_KEY, FIRST_MESSAGES, type OutboxRow } from "../sql/outbox-table.ts";
import type { Database } from "../types.ts";

const DELIVERY_MAX = { messages: 100, bytes: 256 * 1_024 } as const;
/** The leader delivers. Any other member does if a message has waited this long, because the leader may not have the outbox open. */
const TAKEOVER_MS = 1_000;
const RETRY_MS = { first: 100, max: 2_000 } as const;
const STUCK_AFTER_MS = 10_000;
const INCARNATIONS_MAX = 16;
const KEYS_MAX = DELIVERY_MAX.messages;
const PROBLEM_CHARACTERS_MAX = 500;

interface Delivered {
  /** By incarnation of the database, the id of the last message, for the rows in a restored backup. The latest incarnation comes last. */
  readonly ids: readonly (readonly [incarnation: string, id: number])[];
  /** Of the latest messages, whose rows may still exist. Their ids prove nothing, because a reset or an old disk makes SQLite use them again. */
  readonly keys: readonly string[];
}

/** By database and queue. */
const Deliveries = /* @__PURE__ */ defineMap<string, Delivered>("mosaik:outbox");

export interface RelayOptions {
  readonly database: Database;
  readonly internals: DatabaseInternals;
  readonly group: CollectionGroup;
  readonly queue: Queue<unknown>;
  /** The column `queue` of its rows. */
  readonly name: string;
  readonly signal: AbortSignal;
}

export class Relay {
  readonly #options: RelayOptions;
  readonly #env: Env;
  /** The relay's key in `Deliveries`. */
  readonly #record: string;
  /** The first message, while its delivery fails. */
  #failing: number | undefined;
  /** The number of messages in the next delivery. */
  #count: number = DELIVERY_MAX.messages;

  constructor(options: RelayOptions) {
    this.#options = options;
    this.#env = options.internals.parts.env;
    this.#record = `${options.database.group.name}/${options.queue.name}`;
  }

  /** Ends when the signal aborts, or a group closes. Never rejects. */
  async run(): Promise<void> {
    const { name, signal, internals } = this.#options;
    const { problems } = internals.member;
    let failed: { readonly sinceMs: number; pauseMs: number } | undefined;
    while (!signal.aborted) {
      try {
        await this.#step(failed !== undefined);
        failed = this.#failing = undefined;
        problems.end("outbox-stuck", name);
      } catch (cause) {
        if (signal.aborted || MosaikError.is(cause, "closed")) break;
        const nowMs = this.#env.clock.monotonicMs();
        failed ??= { sinceMs: nowMs, pauseMs: RETRY_MS.first };
        if (nowMs - failed.sinceMs >= STUCK_AFTER_MS) problems.begin("outbox-stuck", name, this.#problemOf(cause));
        await this.#sleep(failed.pauseMs);
        failed.pauseMs = Math.min(RETRY_MS.max, 2 * failed.pauseMs);
      }
    }
    problems.end("outbox-stuck", name);
  }

  /** Delivers some messages, or waits for a commit if there are none. */
  async #step(isRetry: boolean): Promise<void> {
    const { database, signal } = this.#options;
    await database.when.online({ signal });
    const { position, isLeader } = database.group;
    const { incarnation } = this.#options.internals.member;
    const first = await this.#firstKey();
    if (first === undefined && isRetry) return;
    if (!isLeader && !isRetry) await this.#sleep(TAKEOVER_MS);
    if (first === undefined) return this.#untilCommit(position, incarnation);
    if (!isLeader && !isRetry && first !== (await this.#firstKey())) return;
    while ((await this.#deliverWhatFits()) && !isRetry && !signal.aborted);
  }

  /**
   * Halves a delivery that the queue rejects, so that the messages before a bad one get through, and a queue with little room gets what fits.
   *
   * @returns true if more messages may be waiting
   */
  async #deliverWhatFits(): Promise<boolean> {
    for (;;) {
      const count = this.#count;
      try {
        const hasMore = await this.#deliver(count);
        this.#count = Math.min(DELIVERY_MAX.messages, 2 * count);
        return hasMore;
      } catch (cause) {
        if (count === 1 || MosaikError.is(cause, "group-offline", "outcome-unknown", "closed")) throw cause;
        this.#count = Math.floor(count / 2);
      }
    }
  }

  /** Positions start again if the group does. */
  async #untilCommit(position: number, incarnation: string | undefined): Promise<void> {
    const { database, internals, signal } = this.#options;
    const { member } = internals;
    await member.conditions.until(
      () => database.group.position !== position || member.incarnation !== incarnation || undefined,
      signal,
    );
  }

  async #firstKey(): Promise<unknown> {
    const { internals, name, signal } = this.#options;
    return (await internals.plainScope.query(FIRST_KEY, [name], { consistency: "weak", signal })).rows[0]?.["key"];
  }

  /** @returns true if more messages may be waiting */
  async #deliver(count: number): Promise<boolean> {
    const { internals, group, name, signal } = this.#options;
    const { member, plainScope } = internals;
    if (group.state !== "online") await group.sync({ signal });
    const before = this.#delivered;
    const { incarnation } = member;
    const { rows } = await plainScope.query<OutboxRow>(FIRST_MESSAGES, [name, count, DELIVERY_MAX.bytes], { signal });
    const last = rows.at(-1);
    if (last === undefined || incarnation === undefined || incarnation !== member.incarnation) return false;
    this.#failing = rows[0]?.id;
    if (!(await this.#addJobs(rows, incarnation, before))) return true;
    await plainScope.query(DELETE, [name, last.id, JSON.stringify(rows.map(({ key }) => key))], { signal });
    return rows.length === count;
  }

  /**
   * A delivery always starts at the first row, so a row that was delivered and still exists is among the latest keys. That holds only for the record as
   * it was when the rows were read.
   *
   * @returns false if another member has delivered since
   */
  async #addJobs(messages: readonly OutboxRow[], incarnation: string, before: Delivered | undefined): Promise<boolean> {
    const { group, queue, signal } = this.#options;
    const { result } = await group.transaction(
      (on) => {
        if (JSON.stringify(this.#delivered) !== JSON.stringify(before)) return false;
        const ids = new Map(before?.ids);
        const keys = new Set(before?.keys);
        let isNew = false;
        for (const { id, key, origin, value, options } of messages) {
          if (keys.has(key) || (origin !== null && id <= (ids.get(origin) ?? 0))) continue;
          ids.delete(origin ?? incarnation);
          ids.set(origin ?? incarnation, id);
          const job = typeof value === "string" ? parse(value) : new EncodedJobValue(value);
          on(queue).add(job, { id: key, ...(parse(options) as object) });
          keys.add(key);
          isNew = true;
        }
        const after = { ids: [...ids].slice(-INCARNATIONS_MAX), keys: [...keys].slice(-KEYS_MAX) };
        if (isNew) on(group.collection(Deliveries)).set(this.#record, after);
        return true;
      },
      { signal },
    );
    return result;
  }

  get #delivered(): Delivered | undefined {
    return this.#options.group.collection(Deliveries).get(this.#record);
  }

  #problemOf(cause: unknown): string {
    const { database, name } = this.#options;
    const text = cause instanceof Error ? cause.message : String(cause);
    const what =
      this.#failing === undefined ? "its messages" : `the row of \`mosaik_outbox\` with the id ${this.#failing}`;
    const hint = text.includes("no such table") ? ": use `defineDatabase`, which creates the table at startup" : "";
    return `database \`${database.group.name}\` cannot deliver ${what} to \`${name}\`: ${text.slice(0, PROBLEM_CHARACTERS_MAX)}${hint}`;
  }

  async #sleep(timeoutMs: number): Promise<void> {
    const { signal } = this.#options;
    await endsWithin(this.#env, timeoutMs, new Promise(() => {}), signal).catch(() => undefined);
  }
}

function parse(json: string): unknown {
  return untagged(JSON.parse(json));
}
