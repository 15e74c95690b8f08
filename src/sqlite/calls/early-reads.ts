/**
 * Runs a lone strong read on the thread while the leader confirms it, so that its two waits overlap.
 *
 * The thread works in order. If it gets no command and no other file between the early run and the confirmation, the
 * early run sees exactly the state that a run after the confirmation would see. Only then does its result count.
 *
 * For example, a follower starts a read before it has received an acknowledged write. The confirmation waits until the
 * follower has applied that write, which changes the revision, so the early result is discarded and the read runs again.
 */
import type { Clock } from "../../env/index.ts";
import type { ReadOutcome } from "../file/messages.ts";
import type { OpenCall } from "../open-calls.ts";
import type { FileClient, FileRead, StartedRead } from "./file-client.ts";

/**
 * A read runs early only if this many in a row have overlapped neither another read nor a write. Concurrent reads share
 * a message to the thread, which an early one would split, and a write wastes the early run.
 */
const LONE_READS_MIN = 3;
/** A statement runs early only if its last run took at most this long. */
const QUICK_MS = 1;
/** Other parameters can make a quick statement slow, so an early run stops after a few milliseconds' worth of steps. */
const STEPS_MAX = 100_000;
/** An older result is discarded, because its statement may have read the clock. */
const AGE_MS_MAX = 100;
const REMEMBERED_MAX = { statements: 256, length: 4_096 } as const;

export interface EarlyReadsOptions {
  readonly clock: Clock;
  readonly file: Pick<FileClient, "startRead">;
  /** Changes whenever a read could have a different result. Undefined while the file cannot be trusted. */
  readonly revision: () => string | undefined;
  /** Waits until the file is recent enough for a strong read. */
  readonly catchUp: (call: OpenCall) => Promise<void>;
}

export class EarlyReads {
  readonly #options: EarlyReadsOptions;
  /** The text of the statements that were quick last time, oldest first. */
  readonly #quick = new Set<string>();
  /** How many reads wait for their confirmation. */
  #confirming = 0;
  #loneReads = 0;

  constructor(options: EarlyReadsOptions) {
    this.#options = options;
  }

  /**
   * Waits until the file is recent enough for a strong read, and may run the read once meanwhile.
   *
   * @param readOf - called only for a lone read, so that concurrent ones cost no more
   * @returns undefined if the caller must run the read now
   */
  async confirm(call: OpenCall, readOf: () => FileRead): Promise<ReadOutcome | undefined> {
    const { clock, revision, catchUp } = this.#options;
    const before = this.#confirming === 0 ? revision() : undefined;
    const startMs = before === undefined ? 0 : clock.monotonicMs();
    this.#loneReads = before === undefined ? 0 : this.#loneReads + 1;
    const early = this.#loneReads >= LONE_READS_MIN ? this.#startIfQuick(readOf()) : undefined;
    let isCurrent = false;
    this.#confirming++;
    try {
      await catchUp(call);
      isCurrent = before !== undefined && revision() === before && clock.monotonicMs() - startMs <= AGE_MS_MAX;
    } finally {
      this.#confirming--;
      if (!isCurrent) this.#loneReads = 0;
      if (!isCurrent) early?.abandon();
    }
    if (!isCurrent || early === undefined) return undefined;
    const outcome = await early.wait(call);
    if (outcome !== undefined && "tables" in outcome) return outcome;
    // Only an ordinary run reports an error, because it has the caller's limits. The file may have been replaced by now.
    if (revision() !== before) await catchUp(call);
    return undefined;
  }

  /** Remembers whether the statement was quick. Call it with the final outcome of each strong read. */
  record(sql: string, outcome: ReadOutcome): void {
    const isQuick = "tables" in outcome && outcome.durationMs !== undefined && outcome.durationMs <= QUICK_MS;
    if (!isQuick) this.#quick.delete(sql);
    else if (sql.length <= REMEMBERED_MAX.length) this.#quick.add(sql);
    if (this.#quick.size > REMEMBERED_MAX.statements) this.#quick.delete(this.#quick.values().next().value as string);
  }

  #startIfQuick(read: FileRead): StartedRead | undefined {
    if (!this.#quick.has(read.sql)) return undefined;
    return this.#options.file.startRead({ ...read, maxSteps: Math.min(read.maxSteps, STEPS_MAX) });
  }
}
