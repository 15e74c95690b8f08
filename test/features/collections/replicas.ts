import { deepEqual, equal, ok } from "node:assert/strict";
import type { Key } from "../../../src/collections/keys.ts";
import {
  type Collection,
  type CollectionsState,
  collectionsMachine,
  KIND,
  type LifetimeChange,
  type ListCollection,
  type Operation,
  type Precondition,
  type Push,
  type Put,
  type StoredEntry,
  type Write,
  type WriteAnswer,
} from "../../../src/collections/state/index.ts";
import { bytesOf, textOf } from "../../../src/collections/values.ts";
import { type CommandOutcome, type MachineInstance, runtimeOf } from "../../../src/groups/index.ts";
import { UniqueId } from "../../../src/identity/index.ts";
import { ByteReader, ByteWriter, decodeMessagePack, encodeMessagePack } from "../../../src/wire/index.ts";

const ID = UniqueId.from("test");

/** A value as it is stored. */
export const encoded = (value: unknown): string => textOf(encodeMessagePack(value, 2).bytes);
export const decoded = (value: string): unknown => decodeMessagePack(bytesOf(value), 2);

/**
 * Three copies of the state that get the same commands, as bytes. The first runs all the time, the second is restored from a snapshot after each
 * command, the third after some.
 */
export class Replicas {
  readonly #runtime = runtimeOf(collectionsMachine());
  readonly #copies: MachineInstance[] = [0, 1, 2].map(() => this.#runtime.create());
  position = 0;
  /** The version that the group has agreed on. */
  version = 2;
  timeMs = 1_000_000;
  readonly #calls = new Map<number, number>();

  get state(): CollectionsState {
    return this.#copies[0]?.query("state") as CollectionsState;
  }

  /** Applies a command on all copies. @returns its answer, or the reason of its refusal as `refused: …` */
  write(operations: readonly Operation[], { client = 1, ...more }: Partial<Write> = {}): WriteAnswer {
    const call = more.call ?? (this.#calls.get(client) ?? 0) + 1;
    this.#calls.set(client, call);
    const write: Write = {
      client,
      call,
      settled: 0,
      doubtful: [],
      first: call,
      isRepeated: false,
      preconditions: [],
      operations,
      ...more,
    };
    const writer = new ByteWriter();
    this.#runtime.writeCommand(writer, write);
    const bytes = writer.finish();
    this.position++;
    const outcomes = this.#copies.map((copy, at) => {
      const outcome = this.#apply(copy, bytes);
      if (at === 1 || (at === 2 && this.position % 7 === 0)) this.#copies[at] = this.#restored(copy);
      return outcome;
    });
    const [first] = outcomes;
    for (const outcome of outcomes) deepEqual(answerOf(outcome), answerOf(first as CommandOutcome));
    return answerOf(first as CommandOutcome);
  }

  precondition(collection: string, key: Key, position: number): Precondition {
    return { type: "key", collection, key, position };
  }

  put(collection: string, key: Key, value: unknown, lifetime?: LifetimeChange): Put {
    return { code: 1, kind: KIND.map, collection, key, value: encoded(value), lifetime };
  }

  push(collection: string, value: unknown, lengthMax = 0): Push {
    return { code: 10, kind: KIND.list, collection, lengthMax, value: encoded(value) };
  }

  /** The values of a list. */
  values(collection: string): readonly unknown[] {
    const list = this.state.find(collection) as ListCollection | undefined;
    return Array.from(list?.sequence ?? [], ({ value }) => decoded(value));
  }

  /** Key, value and position of each entry, in order. */
  entries(collection: string): readonly (readonly [Key, unknown, number])[] {
    const items = [...(this.state.find(collection)?.items() ?? [])] as readonly StoredEntry[];
    return items.map(({ key, value, position }) => [key, decoded(value), position] as const);
  }

  /** Compares all copies. */
  check(): void {
    const [first, ...others] = this.#copies.map((copy) =>
      snapshotOf(copy, this.version).map((part) => Buffer.from(part)),
    );
    for (const other of others) deepEqual(other, first);
    const states = this.#copies.map((copy) => copy.query("state") as CollectionsState);
    for (const { bytes } of states) equal(bytes, this.state.bytes);
    for (const collection of this.state.all as Iterable<Collection>)
      ok(collection.size > 0, "an empty collection is none");
  }

  #apply(copy: MachineInstance, bytes: Uint8Array): CommandOutcome {
    const command = this.#runtime.readCommand(new ByteReader(bytes), bytes.length);
    const { position, timeMs } = this;
    const context = {
      position,
      index: position,
      term: 1,
      timeMs,
      version: this.version,
      groupId: ID,
      networkId: ID,
      random: () => 0,
    };
    return copy.apply(command, context);
  }

  #restored(copy: MachineInstance): MachineInstance {
    const restored = this.#runtime.create();
    restored.restore?.(snapshotOf(copy, this.version), this.version);
    return restored;
  }
}

function snapshotOf(copy: MachineInstance, version: number): readonly Uint8Array[] {
  return [...(copy.snapshot?.(version) ?? [])] as Uint8Array[];
}

function answerOf(outcome: CommandOutcome): WriteAnswer {
  if (outcome.type === "applied") return outcome.result as WriteAnswer;
  if (outcome.type === "rejected") return `refused: ${outcome.rejection.reason}`;
  throw outcome.cause;
}
