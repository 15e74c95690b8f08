/** The names of the queues that hold reports. See `report-queue.ts`. */
import { createHash } from "node:crypto";
import { lacksWorker } from "../queue/queue-stats.ts";
import type { CollectionsState } from "../state/index.ts";

const PREFIX = "mosaik:reports:";
/** Every report repeats the name in its commands. */
const NAME_BYTES_MAX = 80;

/**
 * Stored reports are found by this name, so it must stay the same in all releases.
 *
 * @param sender - the group of the state machine
 */
export function reportQueueNameOf(sender: string, queue: string): string {
  const name = `${PREFIX}${sender}:${queue}`;
  if (Buffer.byteLength(name) <= NAME_BYTES_MAX && !sender.includes(":")) return name;
  const digest = createHash("sha256").update(JSON.stringify([sender, queue]));
  return PREFIX + digest.digest("hex").slice(0, 16);
}

export function isReportQueue(name: string): boolean {
  return name.startsWith(PREFIX);
}

/**
 * The queues of reports that lists leave out. One without a worker is listed, because the problem `no-worker` names it.
 */
export function hiddenQueuesOf(state: CollectionsState): ReadonlySet<string> {
  const hidden = new Set<string>();
  for (const [name, queue] of state.queues) if (isReportQueue(name) && !lacksWorker(state, queue)) hidden.add(name);
  return hidden;
}
