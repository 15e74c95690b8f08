import type { ProblemReporter } from "../env/index.ts";

const CHECK_MS = 1_000;
const STALLED_MS = 60_000;
/** A reader that has lost nothing for this long is just idle. */
const LOSS_MS = 30_000;
/** Leaves room for the node's other problems. */
const REPORTED_MAX = 16;

/** Measures for how long something has been stuck without progress. It counts checks, so a frozen process adds no time. */
export class Stall {
  lengthMs = 0;
  #progress = 0;

  /**
   * Called once per second.
   *
   * @param progress - any count that grows with progress
   * @returns whether there was progress
   */
  check(progress: number, isStuck: boolean): boolean {
    const hasMoved = progress !== this.#progress;
    this.#progress = progress;
    this.lengthMs = isStuck && !hasMoved ? this.lengthMs + CHECK_MS : 0;
    return hasMoved;
  }
}

/** Notices a consumer, or the subscriptions of a topic, from which the application gets no values although some arrive. */
export class ReaderStall {
  readonly #stall = new Stall();
  #lostCount = 0;
  #sinceLossMs = LOSS_MS;

  get isStalled(): boolean {
    return this.#stall.lengthMs >= STALLED_MS;
  }

  /**
   * Called once per second.
   *
   * @param lostCount - the values that were dropped unread, or were invalid
   * @returns whether the application has read a value
   */
  check(readCount: number, lostCount: number, isFull = false): boolean {
    this.#sinceLossMs = lostCount === this.#lostCount ? this.#sinceLossMs + CHECK_MS : 0;
    this.#lostCount = lostCount;
    return this.#stall.check(readCount, isFull || this.#sinceLossMs < LOSS_MS);
  }
}

/** A producer's wait for a consumer that reads nothing. */
export interface ConsumerWait {
  readonly consumer: string;
  readonly lengthMs: number;
}

/** Reports `consumer-stalled`, once for each stream. */
export class StreamStalls {
  readonly #problems: ProblemReporter;
  #open: readonly string[] = [];

  constructor(problems: ProblemReporter) {
    this.#problems = problems;
  }

  /**
   * @param waits - the longest of each producer
   * @param unread - the streams that have a stalled reader on this node
   */
  report(waits: ReadonlyMap<string, ConsumerWait>, unread: readonly string[]): void {
    const messages = new Map(unread.map((name) => [name, unreadText(name)]));
    for (const [name, wait] of waits) if (wait.lengthMs >= STALLED_MS) messages.set(name, waitText(name, wait));
    const reported = new Map([...messages].slice(0, REPORTED_MAX));
    for (const name of this.#open) if (!reported.has(name)) this.#problems.end("consumer-stalled", name);
    for (const [name, text] of reported) this.#problems.begin("consumer-stalled", name, text, { isLoggedOnce: true });
    this.#open = [...reported.keys()];
  }
}

function waitText(name: string, { consumer, lengthMs }: ConsumerWait): string {
  const text = `the producer of stream \`${name}\` has waited ${Math.floor(lengthMs / 60_000)} min for the consumer on ${consumer}`;
  return `${text}, which reads nothing, so \`send\` waits: make that consumer read, or close it`;
}

function unreadText(name: string): string {
  const text = `values of stream \`${name}\` arrive on this node, but the application has read none for a minute or more`;
  return `${text}: look for a loop that is stuck or has ended without \`close\`, and in the log for values that the schema or codec rejects`;
}
