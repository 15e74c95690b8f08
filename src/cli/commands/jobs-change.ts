import type { Queue } from "../../index.ts";
import { CliFailure, EXIT, failureOf, oneLine } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import { asPeer } from "../join-network.ts";
import { AS_IS, checkUse, openCollections } from "../open-collections.ts";
import { countReasons, reasonLines, unmatchedLines } from "./failure-reasons.ts";

/** The changes that are in flight together. */
const BATCH_SIZE = 256;
const PAST = { retry: "retried", cancel: "cancelled", delete: "deleted", unschedule: "removed" } as const;
const SKIPPED = {
  unnamed: "failed for a different reason",
  rejected: "a `Rejection` has ended: to retry such a job, pass its ID or its `--reason`",
} as const;

type Action = keyof typeof PAST;
type AnyQueue = Queue<unknown, unknown>;
type ChangeCall = Pick<CliCall, "settings" | "signals" | "output">;

/** @param name - GROUP/QUEUE */
export function changeJobs(call: ChangeCall, action: Action, name: string, given: readonly string[]): Promise<number> {
  return withQueue(call, name, async (queue) => {
    const ids = [...new Set(given)];
    // This also rejects an invalid id before anything is sent.
    const known = action === "unschedule" ? ids : ids.filter((id) => queue.get(id) !== undefined);
    const { changed, failure } = await changeEach(
      known,
      async (id) => (await queue[action](id, { signal: call.signals.asked })).result,
    );
    if (failure !== undefined) throw interrupted(failure, action, ids.length, { changed: changed.size });
    const unchanged = ids.filter((id) => !changed.has(id));
    const summary = `${PAST[action]} ${countOf(action, changed.size)}`;
    if (unchanged.length === 0) return call.output.print({ changed: changed.size }, summary);
    const states = unchanged.map((id) => ({
      id,
      state: (action === "unschedule" ? undefined : queue.get(id)?.state) ?? null,
    }));
    const reasons = states.map(({ id, state }) => `\`${id}\` ${state === null ? "was not found" : `is ${state}`}`);
    const fields = { changed: changed.size, unchanged: states };
    throw new CliFailure(EXIT.no, "unchanged", `${summary}, but ${reasons.join(", ")}`, fields);
  });
}

/** Deletes by a filter, because deleting by id would also delete a job that another process has retried meanwhile. */
export function clearJobs(call: ChangeCall, name: string, filter: Parameters<AnyQueue["clear"]>[0]): Promise<number> {
  return withQueue(call, name, async (queue) => {
    const count = await queue.clear({ ...filter, signal: call.signals.asked });
    call.output.print({ changed: count }, `deleted ${countOf("delete", count)}`);
  });
}

/** Succeeds if the queue is in that state already, so that a script can repeat it after an unknown outcome. */
export function setPaused(call: ChangeCall, action: "pause" | "resume", name: string): Promise<number> {
  return withQueue(call, name, async (queue) => {
    const { result: isChanged } = await queue[action]({ signal: call.signals.asked });
    const isPaused = action === "pause";
    const { running } = queue.counts;
    const queueText = `\`${oneLine(name)}\``;
    const summary = isChanged ? `${action}d ${queueText}` : `${queueText} is ${isPaused ? "already" : "not"} paused`;
    const rest = isPaused && running > 0 ? `; ${running} ${running === 1 ? "job is" : "jobs are"} still running` : "";
    call.output.print({ changed: Number(isChanged), isPaused, running }, summary + rest);
  });
}

/**
 * Retries the failed jobs that have one of `reasons`, or else those that no `Rejection` has ended. It selects them in
 * this process's copy of the queue, so the members' release does not matter.
 */
export function retryFailedJobs(
  call: ChangeCall,
  name: string,
  { reasons, isDryRun }: { readonly reasons: readonly string[] | undefined; readonly isDryRun: boolean },
): Promise<number> {
  return withQueue(call, name, async (queue) => {
    const { isRejectedJob } = await import("../../collections/index.ts");
    const failed = Array.from(queue.jobs("failed"), ({ id, failure }) => ({
      id,
      reason: failure?.reason ?? "",
      isRejection: failure !== undefined && isRejectedJob(failure),
    }));
    // Failed jobs are listed latest first, and restart in the order in which they failed.
    const selected = failed.filter(({ reason, isRejection }) => reasons?.includes(reason) ?? !isRejection).reverse();
    const { changed, failure } = await changeEach(isDryRun ? [] : selected, async ({ id, reason, isRejection }) => {
      // Another process may have retried it meanwhile, and then it may be cancelled or rejected by now.
      const job = queue.get(id);
      if (job?.state !== "failed" || job.failure.reason !== reason || isRejectedJob(job.failure) !== isRejection)
        return false;
      return (await queue.retry(id, { signal: call.signals.asked })).result;
    });
    const jobs = isDryRun ? selected : [...changed];
    const counts = countReasons(jobs);
    const skipped = failed.length - selected.length;
    const existing = countReasons(failed);
    const unmatchedReasons = [...new Set(reasons)].filter((given) => !failed.some(({ reason }) => reason === given));
    const fields = {
      changed: changed.size,
      isDryRun,
      matched: selected.length,
      skipped,
      ...counts,
      unmatchedReasons,
      existingReasons: existing.reasons.map(({ reason }) => reason),
    };
    if (failure !== undefined) throw interrupted(failure, "retry", selected.length, fields);
    const lines = [`${isDryRun ? "would retry" : "retried"} ${countOf("retry", jobs.length)}`, ...reasonLines(counts)];
    if (skipped > 0)
      lines.push(`skipped ${countOf("retry", skipped)} that ${reasons ? SKIPPED.unnamed : SKIPPED.rejected}`);
    lines.push(...unmatchedLines(unmatchedReasons, existing));
    call.output.print(fields, lines.join("\n"));
  });
}

/** @param name - GROUP/QUEUE */
function withQueue(call: ChangeCall, name: string, use: (queue: AnyQueue) => Promise<void>): Promise<number> {
  return asPeer(call, {}, async (network) => {
    const { defineQueue } = await import("../../index.ts");
    const { group, collection = "" } = await openCollections(network, { ...call, arguments: [name] });
    const { mayBeUsed, keepDoneMs } = await checkUse(call, { group: group.name, collection, kind: "queue" });
    await group.sync({ signal: call.signals.asked });
    // Values are never decoded here, because the application may have a codec.
    const queue = group.collection(defineQueue<unknown, unknown>(collection, { codec: AS_IS, keepDoneMs }));
    const isEmpty = queue.schedules().length === 0 && Object.values(queue.counts).every((count) => count === 0);
    if (!mayBeUsed && isEmpty && !queue.isPaused)
      throw new CliFailure(EXIT.no, "not-there", `\`${name}\` is empty or does not exist`);
    await use(queue);
    return EXIT.done;
  });
}

function countOf(action: Action, count: number): string {
  return `${count} ${action === "unschedule" ? "schedule" : "job"}${count === 1 ? "" : "s"}`;
}

/**
 * Stops after the first batch with a failure.
 *
 * @param change - resolves to whether it changed the item
 */
async function changeEach<Item>(
  items: readonly Item[],
  change: (item: Item) => Promise<boolean>,
): Promise<{ readonly changed: ReadonlySet<Item>; readonly failure: CliFailure | undefined }> {
  const changed = new Set<Item>();
  const failures: CliFailure[] = [];
  const tryChange = async (item: Item): Promise<void> => {
    try {
      if (await change(item)) changed.add(item);
    } catch (error) {
      failures.push(failureOf(error));
    }
  };
  for (let at = 0; at < items.length && failures.length === 0; at += BATCH_SIZE)
    await Promise.all(items.slice(at, at + BATCH_SIZE).map(tryChange));
  return { changed, failure: failures.find(({ exitCode }) => exitCode === EXIT.unknown) ?? failures[0] };
}

/** Adds to a failure how many jobs were changed before it. */
function interrupted(failure: CliFailure, action: Action, total: number, fields: { changed: number }): CliFailure {
  const message = `${PAST[action]} ${fields.changed} of ${countOf(action, total)}: ${failure.message}`;
  return new CliFailure(failure.exitCode, failure.code, message, { ...failure.fields, ...fields });
}
