import { type MosaikError, mosaikError } from "../../env/index.ts";
import type { Index } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { MachineOutbox } from "../machine/outbox.ts";
import type { QueueMessages } from "../machine/outbox-codec.ts";
import type { Replica } from "../replica/replica.ts";
import { reportKeys } from "./keys-reporter.ts";

/** A backlog is reported once a message has waited this long, or it has reached this share of its limit. */
const BACKLOG = { afterMs: 60_000, share: 1 / 4 } as const;
const FIX = "call `deliverJobs` for it on every member, and check that the queue accepts jobs";
const EFFECT = "The timers that emit to this queue wait from 50%, and the commands that do can fail from 100%";

export interface OutboxReporterOptions {
  readonly context: MemberContext;
  readonly replica: Replica;
  readonly bytesMax: number;
  readonly hasLeader: () => boolean;
  /** The group's time, which advances between commands too. */
  readonly timeMs: () => number;
  /** The highest index in this member's stored log and in the logs of the connected members. */
  readonly lastKnown: () => Index;
}

/**
 * Reports messages that are not being delivered, calls of `emit` and `setTimer` that did nothing, and idempotency keys
 * that approach their limit. Only a state machine with an outbox has one.
 */
export class OutboxReporter {
  readonly #options: OutboxReporterOptions;
  /** By queue, the position of a pending message, and since when it has been watched. */
  readonly #watched = new Map<string, { readonly position: number; readonly sinceMs: number }>();
  readonly #warned = new Set<string>();
  /** The end of the group's log when this member started. */
  #replayEnd: Index | undefined;

  constructor(options: OutboxReporterOptions) {
    this.#options = options;
  }

  onCommitted(): void {
    this.#replayEnd ??= this.#options.lastKnown();
  }

  tick(): void {
    const { context, replica, bytesMax, hasLeader, timeMs } = this.#options;
    const replayEnd = this.#replayEnd ?? Number.POSITIVE_INFINITY;
    // An outdated outbox says nothing about the deliveries.
    if (replica.index < replayEnd || replica.failure !== undefined || !hasLeader()) return this.#watched.clear();
    const outbox = replica.machine.outbox as MachineOutbox;
    if (outbox.keys !== undefined) reportKeys(context, outbox.keys.bytesAt(timeMs()));
    if (outbox.skippedTimerIndex > replayEnd)
      this.#warnOfSkipped("`setTimer` set no timer, because the `version` that added `onTimer`");
    for (const backlog of outbox.backlogs) {
      const { queue, skippedIndex } = backlog;
      const share = backlog.bytes / bytesMax;
      if (skippedIndex > replayEnd)
        this.#warnOfSkipped(
          `\`emit\` added no job to queue \`${queue}\`, because the \`version\` that added it to \`emits\``,
          queue,
        );
      if (this.#watchWaitMs(backlog) >= BACKLOG.afterMs || share >= BACKLOG.share) {
        const text = `group \`${context.name}\` has ${countText(backlog)}: ${FIX}`;
        const limit = `They take ${Math.floor(100 * share)}% of \`maxOutboxBytes\`. ${EFFECT}`;
        context.problems.begin("outbox-backlog", queue, `${text}. ${limit}`);
      } else context.problems.end("outbox-backlog", queue);
    }
  }

  stop(): void {
    const { problems, runtime } = this.#options.context;
    for (const queue of runtime.emits?.queues ?? []) problems.withdraw("outbox-backlog", queue);
    problems.withdraw("keys-full", "");
  }

  /**
   * Watches the newest message until it is delivered, so that a slow delivery counts too.
   *
   * @returns how long it has waited
   */
  #watchWaitMs({ queue, messages }: QueueMessages): number {
    const nowMs = this.#options.context.env.clock.monotonicMs();
    const [first, last, watched] = [messages[0], messages.at(-1), this.#watched.get(queue)];
    if (first !== undefined && watched !== undefined && first.position <= watched.position)
      return nowMs - watched.sinceMs;
    if (last !== undefined) this.#watched.set(queue, { position: last.position, sinceMs: nowMs });
    return 0;
  }

  #warnOfSkipped(what: string, queue?: string): void {
    if (this.#warned.has(what)) return;
    this.#warned.add(what);
    const { logger, name } = this.#options.context;
    const fix = "`mosaik status` shows when the group switches, and a new command can make up for what was skipped";
    const text = `${what} had not taken effect: ${fix}`;
    logger.warn({ group: name, ...(queue !== undefined && { queue }) }, text);
  }
}

/** The error for commands that may emit to a queue whose messages have reached the limit. */
export function outboxFull(
  group: string,
  backlog: QueueMessages,
  bytesMax: number,
  rejected: readonly unknown[],
): MosaikError {
  const text = `the outbox of group \`${group}\` is full for this command, with ${countText(backlog)}: ${FIX}`;
  return mosaikError(
    "group-full",
    `${text}. Or raise \`maxOutboxBytes\`, or call \`dropMessages\`, after which the dropped jobs never run or reach \`onEnd\``,
    { outcome: "not-applied", details: { bytesMax }, hidden: { rejected } },
  );
}

function countText({ queue, messages: { length } }: QueueMessages): string {
  return `${length} undelivered ${length === 1 ? "message" : "messages"} for queue \`${queue}\``;
}
