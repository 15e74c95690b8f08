import { type Logger, tryWithin } from "../../env/index.ts";
import type { Access, Request } from "../member/access-types.ts";
import type { CollectionsState, Operation, Precondition } from "../state/index.ts";
import { deleteInQueue, editInQueue, type JobRecord } from "../state/queue/index.ts";
import { isReportQueue } from "./report-name.ts";
import { progressOf } from "./report-progress.ts";

/** A report that is due normally takes milliseconds. This also covers a failover. */
const WAIT_MS = 10_000;
const COMMAND_MAX = { reports: 100, bytes: 256 * 1_024 } as const;

export interface ReportEraserOptions {
  readonly access: Pick<Access, "env" | "write" | "until">;
  readonly logger: Logger;
  readonly group: string;
  /** The state of the replica. Undefined while it is being replaced. */
  readonly live: () => CollectionsState | undefined;
  /** False while this member is offline, or may not write. */
  readonly maySend: () => boolean;
}

interface ReportName {
  readonly queue: string;
  readonly id: string;
}

/** A report whose value its job no longer has, because the job was deleted or got a different value. */
interface Leftover extends ReportName {
  readonly report: JobRecord;
  readonly jobQueue: string;
  readonly job: JobRecord | undefined;
}

/**
 * Prepares a compaction: removes the values that only reports still hold. The report of a deleted job needs its value
 * until it is sent, so this waits for that. It sends only ordinary writes, and needs no member that delivers.
 */
export async function eraseLeftoverReports(
  options: ReportEraserOptions,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { access, live, maySend, logger, group } = options;
  const all = allLeftovers(live());
  if (all.length === 0) return;
  // A stack, with those on top that need not wait.
  const names: ReportName[] = [...all.filter((one) => !erasureOf(one)), ...all.filter(erasureOf)];
  const remaining = (): readonly Leftover[] => topLeftovers(live(), names);
  let mayErase = true;
  const nextStep = (): "erase" | "done" | undefined => {
    if (remaining().some(erasureOf) && mayErase && maySend()) return "erase";
    return names.length === 0 ? "done" : undefined;
  };
  await tryWithin(access.env, { timeoutMs: Math.min(timeoutMs, WAIT_MS), signal }, async (either) => {
    while ((await access.until(nextStep, { signal: either })) === "erase") {
      // A full group, for example, must still be compacted.
      await access.write(() => requestOf(remaining()), { signal: either }).catch(() => (mayErase = false));
      either.throwIfAborted();
    }
  });
  if (names.length === 0) return;
  logger.warn(
    { group, queue: names.at(-1)?.queue, id: names.at(-1)?.id },
    "the new snapshot keeps the values of deleted jobs, because their reports remain: check for the problems `on-end-failed` and `no-worker`, then compact again",
  );
}

function allLeftovers(state: CollectionsState | undefined): Leftover[] {
  const leftovers: Leftover[] = [];
  if (state === undefined) return leftovers;
  for (const [queue, { entries }] of state.queues) {
    if (!isReportQueue(queue)) continue;
    for (const { id } of entries.values()) {
      const leftover = leftoverOf(state, { queue, id });
      if (leftover !== undefined) leftovers.push(leftover);
    }
  }
  return leftovers;
}

/** Checks only the top of the stack, because it runs after each command, and drops the names that need nothing more. */
function topLeftovers(state: CollectionsState | undefined, names: ReportName[]): Leftover[] {
  const leftovers: Leftover[] = [];
  while (state !== undefined && names.length > 0 && leftovers.length < COMMAND_MAX.reports) {
    const leftover = leftoverOf(state, names.pop() as ReportName);
    if (leftover !== undefined) leftovers.unshift(leftover);
  }
  names.push(...leftovers);
  return leftovers;
}

function leftoverOf({ queues }: CollectionsState, { queue, id }: ReportName): Leftover | undefined {
  const report = queues.get(queue)?.entries.get(id);
  const jobQueue = report?.after[0]?.queue;
  if (report === undefined || jobQueue === undefined) return undefined;
  const job = queues.get(jobQueue)?.entries.get(id);
  const isCopy = job !== undefined && ["", job.value, job.next?.value].includes(report.value);
  return isCopy ? undefined : { queue, id, report, jobQueue, job };
}

/** Undefined while the report must stay as it is. */
function erasureOf({ queue, id, report, job }: Leftover): Operation | undefined {
  if (report.state === "done") return deleteInQueue(queue, id);
  if (job === undefined) return progressOf(report)?.isSent ? deleteInQueue(queue, id) : undefined;
  if (report.state === "running") return undefined;
  return editInQueue(queue, id, { type: "value", value: (job.next ?? job).value }, 0);
}

function requestOf(leftovers: readonly Leftover[]): Request<void> {
  const operations: Operation[] = [];
  const preconditions: Precondition[] = [];
  let bytes = 0;
  for (const leftover of leftovers) {
    const { queue, id: key, report, jobQueue, job } = leftover;
    const operation = erasureOf(leftover);
    if (operation === undefined) continue;
    bytes += (job?.next ?? job)?.value.length ?? 0;
    if (operations.length > 0 && bytes > COMMAND_MAX.bytes) break;
    operations.push(operation);
    // The id may have been used again, and that job's report must stay.
    preconditions.push(
      { type: "key", collection: queue, key, position: report.position },
      { type: "key", collection: jobQueue, key, position: job?.position ?? 0 },
    );
  }
  return { operations, preconditions, isComputed: true, resultOf: () => {} };
}
