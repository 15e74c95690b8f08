import type { Key } from "../keys.ts";
import type { Operation } from "./command-types.ts";
import { KIND } from "./kind-codes.ts";
import { KINDS } from "./kind-registry.ts";
import { LayeredStore } from "./layered-store.ts";
import { addedBytesMax } from "./memory-costs.ts";
import type { Store } from "./store.ts";
import type { OperationTypes } from "./write-codec.ts";

/**
 * True if the operations together add nothing to the memory, or at most `freeBytes`, which is negative in an overfull
 * group.
 */
export function fits(
  store: Store,
  types: OperationTypes,
  operations: readonly Operation[],
  freeBytes: number,
): boolean {
  const allowed = Math.max(0, freeBytes);
  if (store.version < 2) return fitsInVersion1(store, types, operations, allowed);
  return growthMax(store, types, operations) <= allowed || growthOnTrial(store, types, operations) <= allowed;
}

/** A cheap upper bound, which settles nearly all commands. */
function growthMax(store: Store, types: OperationTypes, operations: readonly Operation[]): number {
  let bytes = 0;
  let previous: Operation | undefined;
  for (const operation of operations) {
    const type = types.of(operation);
    if (type.growthOf === undefined) continue;
    const { collection, kind } = operation;
    if (collection !== previous?.collection) bytes += KINDS[kind].emptyBytes + 2 * collection.length;
    bytes += kind === KIND.queue ? type.growthOf(store, operation) : addedBytesMax(operation, KINDS[kind]);
    previous = operation;
  }
  return bytes;
}

/** Applies the operations to a layer over the state, because what each one adds depends on those before it. */
function growthOnTrial(store: Store, types: OperationTypes, operations: readonly Operation[]): number {
  const trial = new LayeredStore(store, store.client.id);
  let ofLocks = 0;
  for (const operation of operations) {
    const type = types.of(operation);
    if (operation.kind !== KIND.locks) type.apply(trial, operation);
    else ofLocks += type.growthOf?.(store, operation) ?? 0;
  }
  return trial.bytes + ofLocks;
}

/**
 * Version 1 compares each operation with the state before the command. Of several writes to one key the largest counts.
 */
function fitsInVersion1(
  store: Store,
  types: OperationTypes,
  operations: readonly Operation[],
  allowed: number,
): boolean {
  let most = 0;
  for (const operation of operations) most += Math.max(0, types.of(operation).growthOf?.(store, operation) ?? 0);
  if (most <= allowed) return true;
  const ofKeys = new Map<string, Map<Key, number>>();
  let growth = 0;
  for (const operation of operations) {
    const { collection } = operation;
    const key = types.of(operation).keyOf(operation);
    const own = types.of(operation).growthOf?.(store, operation) ?? 0;
    if (key === undefined) {
      growth += Math.max(0, own);
      continue;
    }
    const known = ofKeys.get(collection) ?? new Map<Key, number>();
    ofKeys.set(collection, known);
    const before = known.get(key);
    if (before !== undefined && before >= own) continue;
    known.set(key, own);
    growth += own - (before ?? 0);
  }
  return growth <= allowed;
}
