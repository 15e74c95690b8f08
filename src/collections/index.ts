/**
 * Collections: maps, sets, lists, rankings and locks that all members of a group have. Reads are local, writes are commands of the group.
 *
 * `state/` is the replicated part: what the group holds, and its one command. `member/` is this node's member: it sends commands, tells who watches, and
 * collects what a transaction reads. The files here are what a program sees: one for each kind of collection, and the group.
 */
export * from "./api/index.ts";
export { CollectionsRegistry } from "./collections.ts";
export { openCollection } from "./definition.ts";
export { CollectionsMember } from "./member/collections-member.ts";
export { collectionsMachine } from "./state/index.ts";
export { transact } from "./transaction.ts";
