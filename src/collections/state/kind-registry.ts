// Operation codes: 1–9 maps, sets and single values, 10–19 lists, 20–29 priority queues, 30–39 locks and leased keys,
// 40–59 job queues, 60–69 housekeeping, 90–99 caches.
import { mosaikError } from "../../env/index.ts";
import { CACHE_OPERATIONS } from "./cache/cache-operations.ts";
import type { Collection, CollectionFactory } from "./collection.ts";
import { KeyedCollection } from "./keyed/keyed-collection.ts";
import { KEYED_OPERATIONS } from "./keyed/keyed-operations.ts";
import { KIND, type Kind } from "./kind-codes.ts";
import { LEASED_KEY_OPERATIONS } from "./leased-keys/leased-key-operations.ts";
import { ListCollection } from "./list/list-collection.ts";
import { LIST_OPERATIONS } from "./list/list-operations.ts";
import { LockCollection } from "./lock/lock-collection.ts";
import { LOCK_OPERATIONS } from "./lock/lock-operations.ts";
import { CLAIM_BYTES, ENTRY_BYTES, LOCK_BYTES } from "./memory-costs.ts";
import type { OperationType } from "./operation-type.ts";
import { QueueCollection } from "./queue/collection.ts";
import { JOB_OPERATIONS } from "./queue/job-operations.ts";
import { QUEUE_BYTES } from "./queue/memory-budget.ts";
import { OPERATOR_OPERATIONS } from "./queue/operator-operations.ts";
import { SOURCE_OPERATIONS } from "./queue/schedule-and-follow-operations.ts";
import { WORKER_OPERATIONS } from "./queue/worker-operations.ts";
import { RankingCollection } from "./ranking/ranking-collection.ts";
import { RANKING_OPERATIONS } from "./ranking/ranking-operations.ts";

export interface KindType extends CollectionFactory {
  /** The kind's name in status reports and in the CLI. */
  readonly name: string;
  /** The kind's name in error messages, with an article. */
  readonly text: string;
  readonly operations: readonly OperationType[];
}

const ENTRIES = {
  create: (name: string, kind: Kind) => new KeyedCollection(name, kind),
  operations: [...KEYED_OPERATIONS, ...LEASED_KEY_OPERATIONS],
  emptyBytes: 260,
  itemBytesMax: ENTRY_BYTES,
};

/** The registry of collection kinds. docs/internals/collections.md explains how to add one. */
export const KINDS: Readonly<Record<Kind, KindType>> = {
  [KIND.map]: { ...ENTRIES, operations: [...ENTRIES.operations, ...CACHE_OPERATIONS], name: "map", text: "a map" },
  [KIND.set]: { ...ENTRIES, name: "set", text: "a set" },
  [KIND.cell]: { ...ENTRIES, name: "cell", text: "a cell" },
  [KIND.once]: { ...ENTRIES, name: "once", text: "a write-once value" },
  [KIND.list]: {
    name: "list",
    text: "a list",
    create: (name) => new ListCollection(name),
    operations: LIST_OPERATIONS,
    emptyBytes: 600,
    itemBytesMax: ENTRY_BYTES,
  },
  [KIND.ranking]: {
    name: "priority-queue",
    text: "a priority queue",
    create: (name) => new RankingCollection(name),
    operations: RANKING_OPERATIONS,
    emptyBytes: 760,
    itemBytesMax: ENTRY_BYTES,
  },
  [KIND.locks]: {
    name: "locks",
    text: "a set of locks",
    create: (name) => new LockCollection(name),
    operations: LOCK_OPERATIONS,
    emptyBytes: 300,
    itemBytesMax: CLAIM_BYTES + LOCK_BYTES,
  },
  [KIND.queue]: {
    name: "queue",
    text: "a job queue",
    create: (name) => new QueueCollection(name),
    operations: [...JOB_OPERATIONS, ...WORKER_OPERATIONS, ...SOURCE_OPERATIONS, ...OPERATOR_OPERATIONS],
    emptyBytes: QUEUE_BYTES,
    // Each of its operations has its own bound.
    itemBytesMax: 0,
  },
};

/** @throws `definition-conflict` for a collection of another kind */
export function assertKind(collection: Collection | undefined, kind: Kind): void {
  if (collection === undefined || collection.kind === kind) return;
  const { name } = collection;
  const text = `\`${name}\` is ${KINDS[collection.kind].text} in this group, not ${KINDS[kind].text}: use the matching definition or a different name`;
  throw mosaikError("definition-conflict", text, { details: { name } });
}
