import { LIMITS } from "../../../env/index.ts";
import type { ByteReader, ByteWriter } from "../../../wire/index.ts";
import type { Operation } from "../command-types.ts";
import { KIND } from "../kind-codes.ts";
import { itemBytes } from "../memory-costs.ts";
import { operationType } from "../operation-type.ts";
import type { Store } from "../store.ts";
import type { ListCollection, ListItem } from "./list-collection.ts";

/**
 * The oldest items beyond `lengthMax` are evicted. 0 means no limit. It is part of the command, so that members with
 * different settings agree.
 */
interface Bounded {
  readonly lengthMax: number;
}
/** Appends a value. The answer is the new length. */
export interface Push extends Operation, Bounded {
  readonly code: 10;
  readonly value: string;
}
/** Removes the first or the last item. The answer is its value; undefined: the list was empty. */
export interface TakeItem extends Operation {
  readonly code: 11;
  readonly isFirst: boolean;
}
/** As `splice` of an array. The answer is the list of removed values. */
export interface ListSplice extends Operation, Bounded {
  readonly code: 12;
  /** Counts from the end if it is negative. */
  readonly start: number;
  readonly deleteCount: number;
  readonly values: readonly string[];
}

export function pushItem(collection: string, lengthMax: number, value: string): Push {
  return { code: 10, kind: KIND.list, collection, lengthMax, value };
}
export function takeItem(collection: string, isFirst: boolean): TakeItem {
  return { code: 11, kind: KIND.list, collection, isFirst };
}
export function spliceItems(
  collection: string,
  lengthMax: number,
  start: number,
  deleteCount: number,
  values: readonly string[],
): ListSplice {
  return { code: 12, kind: KIND.list, collection, lengthMax, start, deleteCount, values };
}

const COMMON = { command: "write", kinds: [KIND.list], changes: "other", urgency: "normal" } as const;

const push = operationType<Push>({
  ...COMMON,
  code: 10,
  keyOf: () => undefined,
  write: (writer, { lengthMax, value }) => void writer.varint(lengthMax).latin1(value),
  read: (reader, { kind, collection }) => ({
    code: 10,
    kind,
    collection,
    lengthMax: reader.varint(),
    value: reader.latin1(LIMITS.commandBytesMax),
  }),
  growthOf: (store, operation) => growthOf(store, operation, [operation.value]),
  apply(store, { collection: name, kind, lengthMax, value }) {
    const list = store.open(name, kind) as ListCollection;
    replace(store, list, list.size, 0, [value]);
    dropOldest(store, list, lengthMax);
    return list.size;
  },
});

const take = operationType<TakeItem>({
  ...COMMON,
  code: 11,
  keyOf: () => undefined,
  write: (writer, { isFirst }) => void writer.bool(isFirst),
  read: (reader, { kind, collection }) => ({ code: 11, kind, collection, isFirst: reader.bool() }),
  apply(store, { collection: name, isFirst }) {
    const list = store.find(name) as ListCollection | undefined;
    // A list that a queue follows exists even while it is empty.
    if (list === undefined || list.size === 0) return undefined;
    return replace(store, list, isFirst ? 0 : list.size - 1, 1, [])[0]?.value;
  },
});

const splice = operationType<ListSplice>({
  ...COMMON,
  code: 12,
  keyOf: () => undefined,
  write(writer, { lengthMax, start, deleteCount, values }) {
    writer
      .varint(lengthMax)
      .bool(start < 0)
      .varint(Math.abs(start))
      .varint(deleteCount);
    writeValues(writer, values);
  },
  read(reader, { kind, collection }) {
    const lengthMax = reader.varint();
    const isFromEnd = reader.bool();
    const distance = reader.varint();
    const start = isFromEnd ? 0 - distance : distance;
    return { code: 12, kind, collection, lengthMax, start, deleteCount: reader.varint(), values: readValues(reader) };
  },
  growthOf: (store, operation) => growthOf(store, operation, operation.values),
  apply(store, { collection: name, kind, lengthMax, start, deleteCount, values }) {
    if (store.find(name) === undefined && values.length === 0) return [];
    const list = store.open(name, kind) as ListCollection;
    const { size } = list;
    const first = start < 0 ? Math.max(0, size + start) : Math.min(start, size);
    const removed = replace(store, list, first, Math.min(deleteCount, size - first), values);
    if (values.length > 0) dropOldest(store, list, lengthMax);
    return removed.map(({ value }) => value);
  },
});

export const LIST_OPERATIONS = [push, take, splice];

/**
 * Removes items and inserts values in their place. The store is notified only afterwards, because it would drop an
 * empty list.
 */
function replace(
  store: Store,
  list: ListCollection,
  start: number,
  deleteCount: number,
  values: readonly string[],
): readonly ListItem[] {
  const { position } = store;
  const added = values.map((value) => ({ value, position }));
  if (added.length > 0 && start + deleteCount < list.size) list.isInOrder = false;
  if (list.isKept) list.moveCursors(start, deleteCount, added.length, position);
  const removed = list.sequence.splice(start, deleteCount, added);
  for (const { value } of added) store.bytes += itemBytes(value);
  for (const { value } of removed) store.bytes -= itemBytes(value);
  for (const before of removed) store.onChange(list, { before, index: start });
  for (const [offset, after] of added.entries()) store.onChange(list, { after, index: start + offset });
  // `ifPosition: 0` means that the list is empty, even if a queue keeps it in the store.
  if (list.size === 0) list.changedAt = 0;
  return removed;
}

/** Spares the items that a queue has not taken yet. */
export function dropOldest(store: Store, list: ListCollection, lengthMax: number): void {
  if (lengthMax === 0 || list.size <= lengthMax) return;
  for (const { position } of replace(store, list, 0, Math.min(list.size - lengthMax, list.takenByAll), [])) {
    list.droppedAt = Math.max(list.droppedAt, position);
  }
}

/**
 * Whether an operation may add items that `maxLength` cannot make room for, because a queue has not taken the old ones.
 */
export function outrunsFollower(store: Store, operation: Operation, all: readonly Operation[]): boolean {
  if (operation.code !== push.code && operation.code !== splice.code) return false;
  const { collection, lengthMax, values } = operation as Push & Partial<Pick<ListSplice, "values">>;
  const list = lengthMax === 0 ? undefined : (store.find(collection) as ListCollection | undefined);
  return list?.isKept === true && list.size - list.takenByAll + (values?.length ?? all.length) > lengthMax;
}

/**
 * New values evict old ones, so a full list does not grow. Reads only as many old items as it takes to offset the new
 * ones.
 */
function growthOf(store: Store, { collection, lengthMax }: Operation & Bounded, values: readonly string[]): number {
  let growth = 0;
  for (const value of values) growth += itemBytes(value);
  const list = store.find(collection) as ListCollection | undefined;
  if (lengthMax === 0 || list === undefined) return growth;
  const dropped = Math.min(list.size, list.size + values.length - lengthMax);
  for (let index = 0; index < dropped && growth > 0; index++) {
    growth -= itemBytes((list.sequence.at(index) as ListItem).value);
  }
  return Math.max(0, growth);
}

function writeValues(writer: ByteWriter, values: readonly string[]): void {
  writer.varint(values.length);
  for (const value of values) writer.latin1(value);
}

/** @throws DecodeError */
function readValues(reader: ByteReader): readonly string[] {
  const count = reader.count(LIMITS.commandBytesMax);
  return Array.from({ length: count }, () => reader.latin1(LIMITS.commandBytesMax));
}
