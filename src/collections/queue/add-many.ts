import { type Deadline, limitWait, type Wait } from "../../env/index.ts";
import type { Access } from "../member/access-types.ts";
import { refusalError } from "../member/rejection-errors.ts";
import type { SendBatch } from "../member/send-many.ts";
import {
  type AddJob,
  addManyToQueue,
  backlogRoom,
  bulkBytesMax,
  type FullBacklog,
  newJobBytes,
  QUEUE_BYTES,
  queueIn,
} from "../state/queue/index.ts";
import { checkVersion6, needsVersion6 } from "./job-version.ts";
import type { QueueParts } from "./options.ts";

/** A full queue is filled again in steps of this share of its limit, and not job by job. */
const REFILL_SHARE = 1 / 32;
const STUCK =
  "`addMany` is waiting for room, but its queue has no jobs left to run: delete failed jobs that you will not retry or other data, or raise `maxBytes`";

/** Returns the function that sends each batch of an `addMany`. Its answer is the number of new jobs so far. */
export function jobBatchSender(
  access: Access,
  { name, bytesMax }: QueueParts,
  { signal, timeoutMs }: Deadline,
): SendBatch {
  let [added, hasWarned] = [0, false];

  /** Waits until some of the jobs fit, and returns those. */
  async function whenRoom(jobs: readonly AddJob[], values: readonly unknown[], wait: Wait): Promise<readonly AddJob[]> {
    const sizes = jobs.map(({ job }) => newJobBytes(job));
    const [firstBytes, allBytes] = [sizes[0] as number, sizes.reduce((sum, bytes) => sum + bytes, 0)];
    let room = await access.until(() => {
      const state = access.queues.options.state();
      if (state === undefined) return undefined;
      const groupMax = bulkBytesMax(state.bytesMax);
      const limit = Math.min(bytesMax || groupMax, groupMax - QUEUE_BYTES - 2 * name.length);
      if (firstBytes > limit) {
        const data: FullBacklog = {
          name,
          bytesMax: limit,
          of: limit === bytesMax ? "queue" : "group",
        };
        throw refusalError({ reason: "backlog", data }, name, values);
      }
      const free = backlogRoom(state, name, bytesMax);
      const queue = queueIn(state, name);
      if (free < firstBytes && !hasWarned && (queue?.openCount ?? 0) === 0) {
        hasWarned = true;
        access.queues.options.logger.warn({ queue: name }, STUCK);
      }
      // An idle queue frees no more room.
      const isIdle = (queue?.readyCount ?? 0) === 0;
      return free >= Math.max(firstBytes, isIdle ? 0 : Math.min(allBytes, limit * REFILL_SHARE)) ? free : undefined;
    }, wait);
    const count = sizes.findIndex((bytes) => (room -= bytes) < 0);
    return count < 0 ? jobs : jobs.slice(0, count);
  }

  return async (operations, values, onApplied) => {
    let [done, piece] = [0, operations as readonly AddJob[]];
    for (;;) {
      const readsReplica = piece.some(needsVersion6);
      const request = {
        readsReplica,
        operations: piece.length === 0 ? [] : [addManyToQueue(name, piece, bytesMax)],
        values: values.slice(done),
        resultOf: (answer: unknown) => (answer === true ? [0, 0] : (answer as [number, number])),
      };
      const checked = (): typeof request => {
        if (readsReplica) checkVersion6(access);
        return request;
      };
      const { position, result } = await access.write(checked, { signal, timeoutMs });
      const [taken = 0, fresh = 0] = result;
      onApplied(taken);
      done += taken;
      added += fresh;
      if (done === operations.length) return { position, result: added };
      piece = await limitWait(
        access.env,
        { method: "addMany", outcome: "not-applied" },
        { signal, timeoutMs },
        (either) => whenRoom((operations as readonly AddJob[]).slice(done), values.slice(done), { signal: either }),
      );
    }
  };
}
