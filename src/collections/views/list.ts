import {
  badOption,
  checkFields,
  checkInteger,
  type Deadline,
  fieldsOf,
  kindOf,
  type Options,
  type Subscription,
  type Wait,
} from "../../env/index.ts";
import type { Reset } from "../../groups/index.ts";
import { type CollectionDefinition, defineCollection } from "../definition.ts";
import type { Access } from "../member/access-types.ts";
import { sendMany } from "../member/send-many.ts";
import {
  asNumber,
  CONDITIONAL,
  checkMethodOptions,
  LEASED,
  type Method,
  NO_OPTIONS,
  OR_FALSE,
  write,
} from "../member/write-helpers.ts";
import { allWritesOf, remoteCallsOf } from "../methods.ts";
import type { LeaseOptions, ValueOptions, WriteOptions, Written } from "../options.ts";
import { writeMethods } from "../read-only.ts";
import {
  KIND,
  type ListCollection,
  type ListItem,
  type Push,
  pushItem,
  spliceItems,
  takeItem,
  type WriteAnswer,
} from "../state/index.ts";
import { Values } from "../values.ts";
import { ListChangeBuffer } from "./list-change-buffer.ts";
import { checkReadOptions } from "./read-options.ts";
import { firstOf, showContents } from "./show.ts";

/**
 * An item that was inserted into a list or deleted from it. `index` is its index at that moment.
 *
 * Store `position` to resume later with `watch({ since: position })`. If one command inserts several items, only the
 * last has the command's position and the others have the preceding one, so resuming never skips an item.
 */
export type ListChange<Value> = {
  readonly type: "insert" | "delete";
  readonly index: number;
  readonly value: Value;
  readonly position: number;
};

/**
 * A list that is replicated to every member. Reads return copies, which you may modify. Iteration sees the list as it
 * was when the loop started.
 *
 * When an in-memory group starts from scratch, its positions restart at 1. Calls in progress notice that, but a stored
 * position can later match an unrelated write, in `since` and in `ifPosition`.
 */
export interface ReplicatedList<Value, In = Value> extends Iterable<Value> {
  /**
   * The number of values. Can be stale on a member, even on the leader, unless you await `group.sync()` first. A client
   * reads strongly by default.
   */
  readonly length: number;
  /**
   * Returns a copy of the value at `index`, or `undefined` if there is none. A negative index counts from the end. Can
   * be stale on a member, even on the leader, unless you await `group.sync()` first. A client reads strongly by
   * default.
   *
   * @throws `not-ready` on a member that has not been online yet
   */
  at(index: number): Value | undefined;
  /**
   * The position of the last change, or 0 for an empty list. Pass it to `splice` as `ifPosition`, because concurrent
   * writes can shift the indexes.
   */
  readonly changedAt: number;
  /** Appends a value. The result is the new length. */
  push(value: In, options?: LeaseOptions): Written<number>;
  /**
   * Appends values in order and in batches, so the source may be endless. It is not atomic: for that, use `splice` or a
   * `transaction`. The result is the new length.
   */
  pushMany(values: Iterable<In> | AsyncIterable<In>, options?: LeaseOptions): Written<number>;
  /**
   * Removes the last value, which only this caller receives. Does not wait for a value: the result is `undefined` if
   * the list is empty.
   */
  pop(options?: LeaseOptions): Written<Value | undefined>;
  /**
   * Removes the first value, which only this caller receives. Does not wait for a value: the result is `undefined` if
   * the list is empty.
   */
  shift(options?: LeaseOptions): Written<Value | undefined>;
  /**
   * Removes and inserts values, like `Array.prototype.splice`. The result is the removed values. Concurrent writes can
   * shift the indexes, so pass `changedAt` as `ifPosition` if you computed them from a read.
   */
  splice(start: number, deleteCount: number, values?: readonly In[], options?: Deadline): Written<readonly Value[]>;
  /**
   * Removes and inserts values, like `Array.prototype.splice`, and the result is the removed values. The result is
   * `false`, and nothing changes, if `changedAt` no longer equals `ifPosition`.
   */
  splice(
    start: number,
    deleteCount: number,
    values?: readonly In[],
    options?: WriteOptions,
  ): Written<readonly Value[] | false>;
  /**
   * Subscribes to changes of the list. Yields only later changes, unless you pass `since`. A `reset` event means that
   * you missed something: `maxLength` evicted items that you had not seen, you read too slowly to get every deletion,
   * or an in-memory group restarted. The items inserted after its position follow, then further changes. An empty list
   * keeps no history, so you get no `reset` if it was emptied and is still empty.
   *
   * @param options.since - resumes a watch, even after a restart: first yields the items that were inserted after this
   * position and are still in the list. If this member has not reached the position yet, the watch waits. If the group
   * has been restored or recovered since, it yields a `reset`
   */
  watch(options?: Wait & Options<{ since: number }>): Subscription<ListChange<Value> | Reset>;
}

/**
 * Defines a replicated list, whose values are in the same order on every member.
 *
 * @example
 * const news = shop.collection(defineList<string>("news", { maxLength: 100 }));
 * await news.push("Tea is back in stock");
 * console.log([...news]);
 *
 * @param options.maxLength - each insert by this process evicts the oldest values beyond this length. Default: no limit
 * @throws `bad-option`
 */
export function defineList<Value, In = Value>(
  name: string,
  options: ValueOptions<Value, In> & Options<{ maxLength: number }> = {},
): CollectionDefinition<ReplicatedList<Value, In>> {
  checkFields(options, "options", ["schema", "codec", "maxLength"]);
  const { maxLength } = options;
  if (maxLength !== undefined) checkInteger("maxLength", maxLength, 1);
  const values = new Values(name, options.schema, options.codec);
  const parts = { name, values, lengthMax: maxLength ?? 0 };
  return defineCollection(name, {
    kind: KIND.list,
    options,
    writes: WRITES,
    remote: {
      ...remoteCallsOf("list"),
      pages: {
        values: {
          rows: ({ access }) => (access.read(name, KIND.list) as ListCollection | undefined)?.sequence ?? [],
          itemOf: ({ value }: ListItem) => values.decode(value),
        },
      },
      watch: "list",
    },
    hasCodec: options.codec !== undefined,
    followed: { name, codec: options.codec },
    view: (access) => new ListView(access, parts),
  });
}

const WRITES = writeMethods<ReplicatedList<unknown>>(allWritesOf("list"));

const METHOD = {
  push: { name: "push", takes: LEASED },
  pushMany: { name: "pushMany", takes: LEASED },
  pop: { name: "pop", takes: LEASED },
  shift: { name: "shift", takes: LEASED },
  splice: { name: "splice", takes: CONDITIONAL },
  watch: {
    name: "watch",
    takes: fieldsOf<Parameters<ReplicatedList<unknown>["watch"]>[0]>()(["signal", "since"]),
  },
} satisfies Record<string, Method>;

interface ListParts<V, In> {
  readonly name: string;
  readonly values: Values<V, In>;
  /** 0: no limit. */
  readonly lengthMax: number;
}

class ListView<V, In> implements ReplicatedList<V, In> {
  readonly #access: Access;
  readonly #parts: ListParts<V, In>;

  constructor(access: Access, parts: ListParts<V, In>) {
    this.#access = access;
    this.#parts = parts;
    showContents(this, access, () => ({ list: parts.name, length: this.length, first: firstOf(this) }));
  }

  get length(): number {
    return this.#readList?.size ?? 0;
  }

  get changedAt(): number {
    return this.#readList?.changedAt ?? 0;
  }

  at(index: number, options?: unknown): V | undefined {
    checkReadOptions("at", options);
    const list = this.#readList;
    const whole = Math.trunc(index) || 0;
    const item = list?.sequence.at(whole < 0 ? list.size + whole : whole);
    return item && this.#parts.values.decode(item.value);
  }

  *[Symbol.iterator](): Generator<V, void, void> {
    for (const { value } of this.#readList?.sequence ?? []) yield this.#parts.values.decode(value);
  }

  push(value: In, options: LeaseOptions = NO_OPTIONS): Written<number> {
    return write(this.#access, METHOD.push, options, () => ({
      operation: this.#makePushOperation(value),
      values: [value],
      resultOf: asNumber,
    }));
  }

  pushMany(values: Iterable<In> | AsyncIterable<In>, options: LeaseOptions = NO_OPTIONS): Written<number> {
    const prepare = () => (value: In) => this.#makePushOperation(value);
    const lengthOf = (answer: WriteAnswer): number => (answer === true ? this.length : Number(answer));
    return sendMany(this.#access, METHOD.pushMany, values, options, prepare, lengthOf);
  }

  pop(options: LeaseOptions = NO_OPTIONS): Written<V | undefined> {
    return this.#popFirstOrLast(false, options);
  }

  shift(options: LeaseOptions = NO_OPTIONS): Written<V | undefined> {
    return this.#popFirstOrLast(true, options);
  }

  splice(start: number, deleteCount: number, values?: readonly In[], options?: Deadline): Written<readonly V[]>;
  splice(
    start: number,
    deleteCount: number,
    values?: readonly In[],
    options?: WriteOptions,
  ): Written<readonly V[] | false>;
  splice(
    start: number,
    deleteCount: number,
    values: readonly In[] = [],
    options: WriteOptions = NO_OPTIONS,
  ): Written<readonly V[] | false> {
    return write(this.#access, METHOD.splice, options, () => {
      const { name, values: codec, lengthMax } = this.#parts;
      const operation = spliceItems(
        name,
        values.length > 0 ? lengthMax : 0,
        wholeIndex("start", start),
        Math.max(0, wholeIndex("deleteCount", deleteCount)),
        values.map((value) => codec.encode(value)),
      );
      if (values.length > 0) this.#access.queues.onInsert(name, lengthMax);
      return {
        operation,
        isTake: operation.deleteCount > 0,
        resultOf: (answer): readonly V[] | false => (answer as readonly string[]).map((value) => codec.decode(value)),
        otherwise: OR_FALSE,
      };
    });
  }

  watch(options: Wait & Options<{ since: number }> = {}): Subscription<ListChange<V> | Reset> {
    checkMethodOptions(METHOD.watch, options);
    const { since, signal } = options;
    if (since !== undefined && !(Number.isSafeInteger(since) && since >= 0)) {
      throw badOption("since", `must be the \`position\` of a change, or 0, got ${kindOf(since)}`);
    }
    const changes = new ListChangeBuffer((value) => this.#parts.values.decode(value), this.#readList, since);
    return this.#access.watch(this.#parts.name, changes, { signal });
  }

  get #readList(): ListCollection | undefined {
    return this.#access.read(this.#parts.name, KIND.list) as ListCollection | undefined;
  }

  #makePushOperation(value: In): Push {
    const { name, lengthMax, values } = this.#parts;
    const operation = pushItem(name, lengthMax, values.encode(value));
    this.#access.queues.onInsert(name, lengthMax);
    return operation;
  }

  #popFirstOrLast(isFirst: boolean, options: LeaseOptions): Written<V | undefined> {
    const operation = takeItem(this.#parts.name, isFirst);
    const resultOf = (answer: WriteAnswer): V | undefined =>
      answer === undefined ? undefined : this.#parts.values.decode(answer as string);
    return write(this.#access, isFirst ? METHOD.shift : METHOD.pop, options, () => ({
      operation,
      resultOf,
      isTake: true,
    }));
  }
}

/**
 * Normalizes an index as arrays do: drops the fraction and treats infinities as very large numbers.
 *
 * @throws `bad-option`
 */
function wholeIndex(option: string, index: number): number {
  if (typeof index !== "number" || Number.isNaN(index)) {
    throw badOption(option, `must be a number, got ${kindOf(index)}`);
  }
  return Math.trunc(Math.min(Math.max(index, Number.MIN_SAFE_INTEGER), Number.MAX_SAFE_INTEGER));
}
