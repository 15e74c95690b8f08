/**
 * Collections: maps, sets, lists, rankings and locks that all members of a group have. Reads are local, writes are commands of the group.
 *
 * `state/` is the replicated part: what the group holds, and its one command. `member/` is this node's member: it sends commands, tells who watches, and
 * collects what a transaction reads. The files here are what a program sees: one for each kind of collection, and the group.
 */
export { type Cell, defineCell, defineOnce, type Once } from "./cell.ts";
export { type Collections, CollectionsRegistry } from "./collections.ts";
export { type CollectionDefinition, openCollection } from "./definition.ts";
export type { CollectionGroup } from "./group.ts";
export type { Key } from "./keys.ts";
export type { Lease } from "./lease.ts";
export { defineList, type ListChange, type ReplicatedList } from "./list.ts";
export { defineLocks, type Locks } from "./locks.ts";
export { defineMap, type MapChange, type MapEntry, type ReplicatedMap } from "./map.ts";
export { CollectionsMember } from "./member/collections-member.ts";
export type {
  KeyOptions,
  LeaseOptions,
  Lifetime,
  ValueOptions,
  WatchOptions,
  WriteOptions,
  Written,
} from "./options.ts";
export { definePriorityQueue, type PriorityQueue, type Range, type Ranked } from "./priority-queue.ts";
export type { ReadsOf } from "./read-only.ts";
export { defineSet, type ReplicatedSet, type SetChange } from "./set.ts";
export { collectionsMachine } from "./state/index.ts";
export { type On, transact, type WritesOf } from "./transaction.ts";
