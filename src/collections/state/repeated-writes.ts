// Consecutive unconditional writes of one process differ only in their call numbers and operations. This file encodes
// and applies the rest once for all of them. The bytes are those of `writeCodec`, and the effects those of
// `CollectionsState.apply`.
import { type ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";
import type { Operation, Write, WriteAnswer } from "./command-types.ts";
import type { KeyOperation } from "./keyed/keyed-operations.ts";
import type { CollectionsState } from "./state.ts";
import { type OperationTypes, readOperation, skipTiming, writeOperationHead, writeTiming } from "./write-codec.ts";

/**
 * What follows the timing in a command that may be repeated: no doubtful calls, no preconditions, and one operation.
 */
const COUNTS = "\x00\x00\x01";

/** The first attempt of a write with one operation and no preconditions. */
export interface UnconditionalWrite extends Pick<Write, "call" | "settled" | "waitMs" | "wallMs"> {
  readonly operation: Operation;
}

/** Encodes the unconditional writes of one client. */
export class RepeatEncoder {
  readonly #types: OperationTypes;
  /** The client, and then all between the call numbers and the operation's own fields, as in the latest write. */
  readonly #shared = new ByteWriter(64);
  readonly #clientBytes: number;
  #waitMs: number | undefined;
  #wallMs: number | undefined;
  #code = -1;
  #kind = -1;
  #collection = "";

  constructor(types: OperationTypes, client: number) {
    this.#types = types;
    this.#clientBytes = this.#shared.varint(client).length;
  }

  write(writer: ByteWriter, { call, settled, waitMs, wallMs, operation }: UnconditionalWrite): void {
    const isSameTiming = waitMs === this.#waitMs && wallMs === this.#wallMs;
    const isSameHead =
      operation.code === this.#code && operation.kind === this.#kind && operation.collection === this.#collection;
    if (!isSameTiming || !isSameHead) this.#encodeSharedPart(waitMs, wallMs, operation);
    const { buffer, length } = this.#shared;
    writer
      .range(buffer, 0, this.#clientBytes)
      .varint(call)
      .varint(call - settled);
    writer.range(buffer, this.#clientBytes, length);
    this.#types.of(operation).write(writer, operation);
  }

  #encodeSharedPart(waitMs: number | undefined, wallMs: number | undefined, operation: Operation): void {
    // The call is its own first attempt.
    const shared = this.#shared.truncate(this.#clientBytes).varint(0);
    writeTiming(shared, { isRepeated: false, waitMs, wallMs });
    shared.ascii(COUNTS);
    writeOperationHead(shared, operation);
    this.#waitMs = waitMs;
    this.#wallMs = wallMs;
    this.#code = operation.code;
    this.#kind = operation.kind;
    this.#collection = operation.collection;
  }
}

/** See `TriableMachine.applyRepeats`. */
export function applyRepeats(
  state: CollectionsState,
  types: OperationTypes,
  reader: ByteReader,
  answers: WriteAnswer[],
): void {
  const firstEnd = reader.varint() + reader.position;
  const clientFrom = reader.position;
  reader.varint();
  const clientTo = reader.position;
  reader.varint();
  reader.varint();
  const sharedFrom = reader.position;
  const isFirstAttempt = reader.varint() === 0;
  if (!skipTiming(reader)) return;
  if (!isFirstAttempt || !reader.skipAscii(COUNTS) || !types.changesOneEntry(reader.peek()) || !state.acceptsRepeats)
    return;
  const sharedTo = reader.position;
  for (reader.seek(firstEnd); reader.peek() === 1; ) {
    let call: number;
    let settled: number;
    let operation: KeyOperation;
    try {
      reader.skip(1);
      const end = reader.varint() + reader.position;
      if (!reader.skipSame(clientFrom, clientTo)) return;
      call = reader.varint();
      settled = call - reader.varint(call);
      if (!reader.skipSame(sharedFrom, sharedTo) || !types.changesOneEntry(reader.peek())) return;
      operation = readOperation(reader, types) as KeyOperation;
      reader.endAt(end);
    } catch (cause) {
      // The replica reads the same bytes next, and reports them.
      if (cause instanceof DecodeError) return;
      throw cause;
    }
    const answer = state.applyRepeat(call, settled, operation);
    if (answer === undefined) return;
    answers.push(answer);
  }
}
