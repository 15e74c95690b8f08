import { badOption, kindOf, type Options, type Subscription, type Wait } from "../env/index.ts";
import type { Deadline, Reset } from "../groups/index.ts";
import { type CollectionDefinition, defineCollection, unknownIn } from "./definition.ts";
import { ListChanges } from "./list-changes.ts";
import type { Access } from "./member/access.ts";
import type { LeaseOptions, ValueOptions, WriteOptions, Written } from "./options.ts";
import { writeMethods } from "./read-only.ts";
import { sendMany } from "./send-many.ts";
import {
  KIND,
  type ListCollection,
  type Push,
  pushItem,
  spliceItems,
  takeItem,
  type WriteAnswer,
} from "./state/index.ts";
import { Values } from "./values.ts";
import {
  ALL_OPTIONS,
  asNumber,
  CONDITIONAL,
  checkOptions,
  DEADLINE,
  LEASED,
  type Method,
  OR_FALSE,
  write,
} from "./writes.ts";

/**
 * An item that was inserted into a list, or deleted from it. `index` is its place at that moment.
 *
 * A reader that stores `position` can go on from there later: `watch({ since: position })`. So of several items that came
 * at once, only the last one has the position of their command, and the others have the one before.
 */
export type ListChange<V> = Readonly<{ type: "insert" | "delete"; index: number; value: V; position: number }>;

/**
 * A list that all members have. Values that it gives are copies, which belong to the caller. A loop over it sees the list
 * as it was when the loop began.
 */
export interface ReplicatedList<V, In = V> extends Iterable<V> {
  readonly length: number;
  /** Counts from the end if `index` is negative. */
  at(index: number): V | undefined;
  /**
   * The position of the last change, and 0 for an empty list. Others may have moved what you saw: give this to `splice` as
   * `ifPosition`.
   */
  readonly changedAt: number;
  /** Appends a value. Gives the new length. */
  push(value: In, options?: LeaseOptions): Written<number>;
  /** Appends many values, or endless ones, in order and in pieces. For all at once, use `splice` or a `transaction`. */
  pushMany(values: Iterable<In> | AsyncIterable<In>, options?: LeaseOptions): Written<number>;
  /** Takes the last value. Nobody else gets it. `undefined`: the list is empty. */
  pop(options?: LeaseOptions): Written<V | undefined>;
  /** Takes the first value. Nobody else gets it. `undefined`: the list is empty. */
  shift(options?: LeaseOptions): Written<V | undefined>;
  /**
   * Removes and inserts values, as `splice` of an array. Gives what was removed.
   *
   * `ifPosition`: only if the list was last changed there. If a condition does not hold, the result is `false`, and nothing
   * changes.
   */
  splice(start: number, deleteCount: number, values?: readonly In[], options?: Deadline): Written<readonly V[]>;
  splice(
    start: number,
    deleteCount: number,
    values?: readonly In[],
    options?: WriteOptions,
  ): Written<readonly V[] | false>;
  /**
   * The changes from now on. `since`: begin with the items that were inserted after that position and are still there, also
   * before a restart of this process.
   *
   * A `reset` says that something was left out: `maxLength` had pushed out items that this reader did not know, or it was
   * too slow to get each deletion. After it come the items that were inserted after its position, then further changes.
   * A `since` from before a restore or a recovery also yields a `reset`, and so does an in-memory group that starts again while you watch.
   * If `since` is ahead of this member, the reader waits.
   */
  watch(options?: Wait & Options<{ since: number }>): Subscription<ListChange<V> | Reset>;
}

/**
 * Describes a list, for `collection()` of a group.
 *
 * `maxLength`: whenever this process adds to a longer list, the oldest values go.
 *
 * @throws `bad-option`
 */
export function defineList<V, In = V>(
  name: string,
  options: ValueOptions<V, In> & Options<{ maxLength: number }> = {},
): CollectionDefinition<ReplicatedList<V, In>> {
  const { maxLength } = options;
  if (maxLength !== undefined && !(Number.isSafeInteger(maxLength) && maxLength >= 1)) {
    throw badOption("maxLength", `must be a whole number, at least 1, and is ${kindOf(maxLength)}`);
  }
  const values = new Values(name, options.schema, options.codec);
  const parts = { name, values, lengthMax: maxLength ?? 0 };
  return defineCollection(name, {
    kind: KIND.list,
    writes: WRITES,
    ignored: unknownIn(options, ["schema", "codec", "maxLength"]),
    view: (access) => new ListView(access, parts),
  });
}

const WRITES = writeMethods<ReplicatedList<unknown>>({
  push: true,
  pushMany: true,
  pop: true,
  shift: true,
  splice: true,
});

const METHOD = {
  push: { name: "push", takes: LEASED, spelling: DEADLINE },
  pushMany: { name: "pushMany", takes: LEASED },
  pop: { name: "pop", takes: LEASED, spelling: DEADLINE },
  shift: { name: "shift", takes: LEASED, spelling: DEADLINE },
  splice: { name: "splice", takes: CONDITIONAL, spelling: CONDITIONAL },
  watch: { name: "watch", takes: ["signal", "since"], spelling: ["signal", "since"], tolerates: ALL_OPTIONS },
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
  }

  get length(): number {
    return this.#list?.size ?? 0;
  }

  get changedAt(): number {
    return this.#list?.changedAt ?? 0;
  }

  at(index: number): V | undefined {
    const list = this.#list;
    const whole = Math.trunc(index) || 0;
    const item = list?.sequence.at(whole < 0 ? list.size + whole : whole);
    return item && this.#parts.values.decode(item.value);
  }

  *[Symbol.iterator](): Generator<V, void, void> {
    for (const { value } of this.#list?.sequence ?? []) yield this.#parts.values.decode(value);
  }

  push(value: In, options: LeaseOptions = {}): Written<number> {
    return write(this.#access, METHOD.push, options, () => ({
      operation: this.#push(value),
      values: [value],
      resultOf: asNumber,
    }));
  }

  pushMany(values: Iterable<In> | AsyncIterable<In>, options: LeaseOptions = {}): Written<number> {
    const prepare = () => (value: In) => this.#push(value);
    const lengthOf = (answer: WriteAnswer): number => (answer === true ? this.length : Number(answer));
    return sendMany(this.#access, METHOD.pushMany, values, options, prepare, lengthOf);
  }

  pop(options: LeaseOptions = {}): Written<V | undefined> {
    return this.#take(false, options);
  }

  shift(options: LeaseOptions = {}): Written<V | undefined> {
    return this.#take(true, options);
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
    options: WriteOptions = {},
  ): Written<readonly V[] | false> {
    return write(this.#access, METHOD.splice, options, () => {
      const { name, values: codec, lengthMax } = this.#parts;
      const operation = spliceItems(
        name,
        lengthMax,
        wholeIndex("start", start),
        Math.max(0, wholeIndex("deleteCount", deleteCount)),
        values.map((value) => codec.encode(value)),
      );
      return {
        operation,
        isTake: operation.deleteCount > 0,
        resultOf: (answer): readonly V[] | false => (answer as readonly string[]).map((value) => codec.decode(value)),
        otherwise: OR_FALSE,
      };
    });
  }

  watch(options: Wait & Options<{ since: number }> = {}): Subscription<ListChange<V> | Reset> {
    checkOptions(this.#access, METHOD.watch, options);
    const { since, signal } = options;
    if (since !== undefined && !(Number.isSafeInteger(since) && since >= 0)) {
      throw badOption("since", `must be the \`position\` of a change, or 0, and is ${kindOf(since)}`);
    }
    const changes = new ListChanges((value) => this.#parts.values.decode(value), this.#list, since);
    return this.#access.watch(this.#parts.name, changes, { signal });
  }

  get #list(): ListCollection | undefined {
    return this.#access.read(this.#parts.name, KIND.list) as ListCollection | undefined;
  }

  #push(value: In): Push {
    const { name, lengthMax, values } = this.#parts;
    return pushItem(name, lengthMax, values.encode(value));
  }

  #take(isFirst: boolean, options: LeaseOptions): Written<V | undefined> {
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

/** An index as an array takes it: without a fraction, and infinities are as good as very large numbers. @throws `bad-option` */
function wholeIndex(option: string, index: number): number {
  if (typeof index !== "number" || Number.isNaN(index)) {
    throw badOption(option, `must be a number, and is ${kindOf(index)}`);
  }
  return Math.trunc(Math.min(Math.max(index, Number.MIN_SAFE_INTEGER), Number.MAX_SAFE_INTEGER));
}
