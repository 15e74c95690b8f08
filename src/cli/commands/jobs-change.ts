import type { Queue } from "../../index.ts";
import { CliFailure, EXIT, failureOf } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import { asPeer } from "../join-network.ts";
import { AS_IS, checkUse, openCollections } from "../open-collections.ts";

/** The changes that are in flight together. */
const BATCH_SIZE = 256;
const PAST = { retry: "retried", cancel: "cancelled", delete: "deleted", unschedule: "removed" } as const;

type AnyQueue = Queue<unknown, unknown>;

/**
 * @param name - GROUP/QUEUE
 * @param given - the ids, or undefined for all failed jobs
 * @param filter - what `delete` deletes instead, if there are no ids
 */
export function changeJobs(
  call: Pick<CliCall, "settings" | "signals" | "output">,
  action: keyof typeof PAST,
  name: string,
  given: readonly string[] | undefined,
  filter: Parameters<AnyQueue["clear"]>[0] = { state: "failed" },
): Promise<number> {
  const { signals, output } = call;
  return asPeer(call, {}, async (network) => {
    const { defineQueue } = await import("../../index.ts");
    const { group, collection = "" } = await openCollections(network, { ...call, arguments: [name] });
    const { mayBeUsed, keepDoneMs } = await checkUse(call, { group: group.name, collection, kind: "queue" });
    await group.sync({ signal: signals.asked });
    // Values are never decoded here, because the application may have a codec.
    const queue = group.collection(defineQueue<unknown, unknown>(collection, { codec: AS_IS, keepDoneMs }));
    if (!mayBeUsed && queue.schedules().length === 0 && Object.values(queue.counts).every((count) => count === 0))
      throw new CliFailure(EXIT.no, "not-there", `\`${name}\` is empty or does not exist`);
    const summaryOf = (count: number): string => `${PAST[action]} ${count} ${nounOf(action)}${count === 1 ? "" : "s"}`;
    if (action === "delete" && given === undefined) {
      // Deleting by id would also delete a job that another process has retried meanwhile.
      const count = await queue.clear({ ...filter, signal: signals.asked });
      output.print({ changed: count }, summaryOf(count));
      return EXIT.done;
    }
    // Failed jobs are listed latest first, and restart in the order in which they failed.
    const ids = given === undefined ? Array.from(queue.jobs("failed"), ({ id }) => id).reverse() : [...new Set(given)];
    const changed = await changeEach(queue, action, ids, signals.asked);
    // With `--failed`, a job that another process has retried or deleted meanwhile is no error.
    const unchanged = given === undefined ? [] : ids.filter((id) => !changed.has(id));
    const summary = summaryOf(changed.size);
    if (unchanged.length === 0) {
      output.print({ changed: changed.size }, summary);
      return EXIT.done;
    }
    const states = unchanged.map((id) => ({
      id,
      state: (action === "unschedule" ? undefined : queue.get(id)?.state) ?? null,
    }));
    const reasons = states.map(({ id, state }) => `\`${id}\` ${state === null ? "was not found" : `is ${state}`}`);
    const fields = { changed: changed.size, unchanged: states };
    throw new CliFailure(EXIT.no, "unchanged", `${summary}, but ${reasons.join(", ")}`, fields);
  });
}

function nounOf(action: keyof typeof PAST): string {
  return action === "unschedule" ? "schedule" : "job";
}

/**
 * @returns the ids of the jobs that were changed
 * @throws `CliFailure`, which says how many were changed before
 */
async function changeEach(
  queue: AnyQueue,
  action: keyof typeof PAST,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  // This also rejects an invalid id before anything is sent.
  const known = action === "unschedule" ? ids : ids.filter((id) => queue.get(id) !== undefined);
  const changed = new Set<string>();
  const failures: CliFailure[] = [];
  const change = async (id: string): Promise<void> => {
    try {
      if ((await queue[action](id, { signal })).result) changed.add(id);
    } catch (error) {
      failures.push(failureOf(error));
    }
  };
  for (let at = 0; at < known.length && failures.length === 0; at += BATCH_SIZE)
    await Promise.all(known.slice(at, at + BATCH_SIZE).map(change));
  const failure = failures.find(({ exitCode }) => exitCode === EXIT.unknown) ?? failures[0];
  if (failure === undefined) return changed;
  const message = `${PAST[action]} ${changed.size} of ${ids.length} ${nounOf(action)}s: ${failure.message}`;
  throw new CliFailure(failure.exitCode, failure.code, message, { ...failure.fields, changed: changed.size });
}
