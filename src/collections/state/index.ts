/**
 * The replicated part of collections: what each member of the group holds, and the one command that changes it.
 *
 * A command (`Write`) has notes of what its caller had read, and operations. `CollectionsState.apply` removes what is due at the keys in question, sends the
 * caller to the line if another call has the turn (`Line`), compares the notes, checks the room, and then does all operations.
 *
 * Each kind of collection has a file with its data and one with its operations. `kinds.ts` is the registry of all kinds.
 */
export type { CallOutcome } from "./answers.ts";
export type { Collection, ContentItem } from "./collection.ts";
export type { LeaseNote, Note, Operation, Write, WriteAnswer } from "./command.ts";
export { EXPIRED_KEYS_MAX, expire, forgetClient, isUpkeep, isUrgent, setBound, stayInLine } from "./duties.ts";
export { textOfKey } from "./key-map.ts";
export { KeyedCollection, type StoredEntry } from "./keyed.ts";
export {
  type Add,
  addToKey,
  type Clear,
  clearKeys,
  type Delete,
  deleteKey,
  type Put,
  putKey,
  type Touch,
  touchKey,
} from "./keyed-operations.ts";
export { KIND, type Kind } from "./kind-codes.ts";
export { assertKind, KINDS } from "./kinds.ts";
export { LayeredStore } from "./layered-store.ts";
export { type EndKey, endKey, givesLease } from "./leased-key-operations.ts";
export { dueMsOf, expiresAtOf, LIFETIME_MS_MAX, type LifetimeChange } from "./lifetimes.ts";
export { type Needs, SILENT_MS } from "./line.ts";
export { ListCollection, type ListItem } from "./list.ts";
export { type Push, pushItem, type Splice, spliceItems, type TakeItem, takeItem } from "./list-operations.ts";
export { type Acquire, acquireLock, type Release, releaseLock } from "./lock-operations.ts";
export { type LockClaim, LockCollection, type SeenLock } from "./locks.ts";
export { type CollectionsMachine, collectionsMachine, OPERATION_TYPES, OPERATIONS } from "./machine.ts";
export { operationType } from "./operation.ts";
export { OwnKeys } from "./own-keys.ts";
export { type RankedItem, RankingCollection } from "./ranking.ts";
export {
  type Rank,
  type RankedAnswer,
  type Rerank,
  rankKey,
  rerankKey,
  type TakeRanked,
  takeRanked,
  type Unrank,
  type UnrankRange,
  unrankKey,
  unrankKeys,
} from "./ranking-operations.ts";
export { hasRoom, noRoom, type Room } from "./room.ts";
export type { Schedule } from "./schedule.ts";
export { captureState } from "./snapshot.ts";
export { CollectionsState } from "./state.ts";
export { type ItemChange, type Refusal, Store } from "./store.ts";
export { OperationTypes } from "./write.ts";
