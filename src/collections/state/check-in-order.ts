import type { Operation } from "./command-types.ts";
import { KIND } from "./kind-codes.ts";
import { LayeredStore } from "./layered-store.ts";
import type { Store } from "./store.ts";
import type { OperationTypes } from "./write-codec.ts";

/**
 * Checks each operation of a command against the state that the operations before it leave. Changes nothing.
 *
 * @throws Rejection
 */
export function checkInOrder(store: Store, types: OperationTypes, operations: readonly Operation[]): void {
  // Released members check the edit of a job only if it is a separate command, and all members must agree.
  const checked = operations.filter((one) => types.of(one).check !== undefined && one.kind !== KIND.queue);
  if (checked.length === 0) return;
  const lastChecked = new Map(checked.map((operation) => [operation.collection, operation]));
  const trial = new LayeredStore(store, store.client.id);
  for (const operation of operations) {
    const last = lastChecked.get(operation.collection);
    if (last === undefined) continue;
    const type = types.of(operation);
    type.check?.(trial, operation);
    if (operation === last) lastChecked.delete(operation.collection);
    else type.apply(trial, operation);
  }
}
