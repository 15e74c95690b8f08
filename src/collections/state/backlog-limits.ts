import type { Operation } from "./command-types.ts";
import { KIND } from "./kind-codes.ts";
import { outrunsFollower } from "./list-operations.ts";
import { fits } from "./memory-growth-check.ts";
import { queueIn } from "./queue/collection.ts";
import { type AddJob, isAddJob } from "./queue/job-operations.ts";
import { backlogBytesLeft, backlogBytesMax, type FullBacklog, overdraftBytesMax } from "./queue/memory-budget.ts";
import { isWriteAttempt } from "./queue/worker-operations.ts";
import { refuse, type Store } from "./store.ts";
import type { OperationTypes } from "./write-codec.ts";

/** Rejects a command that would grow a backlog beyond its limits. A job's `save` or `finish` has higher ones, or a full queue could not drain. */
export function checkBacklog(store: Store, types: OperationTypes, operations: readonly Operation[]): void {
  const grows = operations.find((operation) => isAddJob(operation) || outrunsFollower(store, operation, operations));
  if (grows === undefined) return;
  const own = operations.find(isWriteAttempt)?.collection;
  const limitOf = own === undefined ? backlogBytesMax : overdraftBytesMax;
  const bytesMax = limitOf(store.bytesMax);
  if (!fits(store, types, operations, backlogBytesLeft(store, limitOf)))
    refuseBacklog({ name: grows.collection, bytesMax, of: grows.kind === KIND.list ? "list" : "group" });
  const limited = new Map<string, AddJob[]>();
  for (const operation of operations) {
    if (!isAddJob(operation) || operation.bytesMax === 0) continue;
    const adds = limited.get(operation.collection) ?? [];
    limited.set(operation.collection, adds);
    adds.push(operation);
  }
  for (const [name, adds] of limited) {
    const queueMax = (adds[0] as AddJob).bytesMax * (name === own ? 2 : 1);
    // The memory of an empty queue counts only toward the group's limit.
    const usedBytes = queueIn(store, name)?.backlogBytes ?? -store.kinds[KIND.queue].emptyBytes;
    if (!fits(store, types, adds, queueMax - usedBytes)) refuseBacklog({ name, bytesMax: queueMax, of: "queue" });
  }
}

function refuseBacklog(data: FullBacklog): never {
  refuse("backlog", data);
}
