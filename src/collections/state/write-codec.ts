import { assert, LIMITS } from "../../env/index.ts";
import { UnknownCommand } from "../../groups/index.ts";
import { type ByteReader, ByteWriter, DecodeError, type InlineCodec } from "../../wire/index.ts";
import { readKey, writeKey } from "../keys.ts";
import type { Operation, Precondition, Write } from "./command-types.ts";
import type { Kind } from "./kind-codes.ts";
import type { OperationType } from "./operation-type.ts";
import { SESSION } from "./sessions.ts";

/** Doubtful calls of one client whose answers the group keeps. */
const DOUBTFUL_MAX = 64;

/** Bits of one byte. */
const FLAG = { repeated: 1, waits: 2, clock: 4, session: 8, callHash: 16 } as const;
const PRECONDITION = { key: 0, whole: 1, lease: 2, number: 3 } as const;

/** The types of operations that a build knows, by their codes. */
export class OperationTypes {
  /** By their codes, which are bytes. */
  readonly #types: OperationType[] = [];
  /** The version that added each type, by its code. */
  readonly #versions: number[] = [];

  constructor(types: readonly OperationType[]) {
    for (const type of types) {
      const match = /^write(?:-([2-9]|[1-9]\d+))?$/.exec(type.command);
      // Under another name, a new operation could travel as `write` and halt the members that do not know it.
      assert(match !== null, "a command is named `write` or `write-N`");
      this.#types[type.code] = type;
      this.#versions[type.code] = Number(match[1] ?? 1);
    }
  }

  /** The names of the commands that hold these operations, sorted. */
  get commands(): readonly string[] {
    return [...new Set(Object.values(this.#types).map(({ command }) => command))].sort();
  }

  of({ code }: Pick<Operation, "code">): OperationType {
    return this.#types[code] as OperationType;
  }

  /** The command's name, which identifies the version that members need for all of its operations. */
  commandOf({ operations }: Write): string {
    let version = 1;
    for (const { code } of operations) version = Math.max(version, this.#versions[code] as number);
    return version === 1 ? "write" : `write-${version}`;
  }

  /** True for a housekeeping command. A voter sends these even if it may not write. */
  isUpkeep({ preconditions, operations }: Write): boolean {
    return (
      preconditions.length === 0 &&
      operations.length > 0 &&
      operations.every((one) => this.of(one).urgency === "upkeep")
    );
  }

  /**
   * True for a command that keeps leases and lifetimes on time, so it must get through an overload. One without
   * operations is a renewal.
   */
  isUrgent({ preconditions, operations }: Pick<Write, "preconditions" | "operations">): boolean {
    return preconditions.length === 0 && operations.every((one) => this.of(one).urgency !== "normal");
  }

  /** True for the code of a `KeyOperation`. */
  changesOneEntry(code: number): boolean {
    return (this.#types[code]?.changes ?? "other") !== "other";
  }

  has(code: number): boolean {
    return this.#types[code] !== undefined;
  }
}

export function writeCodec(types: OperationTypes): InlineCodec<Write> {
  return {
    name: "mosaik/collections/1",
    write(writer, write) {
      const { client, call, settled, doubtful, first, preconditions, operations } = write;
      writer
        .varint(client)
        .varint(call)
        .varint(call - settled)
        .varint(call - first);
      if (write.session === undefined) writeTiming(writer, write);
      else writeSessionTiming(writer, write);
      writer.varint(doubtful.length);
      for (const earlier of doubtful) writer.varint(call - earlier);
      writer.varint(preconditions.length);
      for (const precondition of preconditions) writePrecondition(writer, precondition);
      writer.varint(operations.length);
      for (const operation of operations) {
        writeOperationHead(writer, operation);
        types.of(operation).write(writer, operation);
      }
    },
    read(reader, bytes) {
      const end = reader.position + bytes;
      const write = readWrite(reader, types);
      reader.endAt(end);
      return write;
    },
  };
}

type Timing = Pick<Write, "isRepeated" | "waitMs" | "wallMs" | "session">;

export function writeTiming(writer: ByteWriter, { isRepeated, waitMs = 0, wallMs, session }: Timing): void {
  const flags =
    (isRepeated ? FLAG.repeated : 0) | (waitMs > 0 ? FLAG.waits : 0) | (wallMs === undefined ? 0 : FLAG.clock);
  const sessionFlags = session?.callHash === undefined ? FLAG.session : FLAG.session | FLAG.callHash;
  writer.u8(session === undefined ? flags : flags | sessionFlags);
  if (waitMs > 0) writer.varint(waitMs);
  if (wallMs !== undefined) writer.varint(wallMs);
  if (session !== undefined) writer.latin1(session.hash).varint(session.notAfterMs);
}

/** The timing of the last command of a session that was encoded. The other commands of its request have the same. */
let sessionTiming: { of: Timing; readonly bytes: ByteWriter } | undefined;

function writeSessionTiming(writer: ByteWriter, { isRepeated, waitMs, wallMs, session }: Timing): void {
  sessionTiming ??= { of: { isRepeated }, bytes: new ByteWriter(64) };
  const { of, bytes } = sessionTiming;
  if (
    !isSameSession(session, of.session) ||
    wallMs !== of.wallMs ||
    waitMs !== of.waitMs ||
    isRepeated !== of.isRepeated
  ) {
    const timing = { isRepeated, waitMs, wallMs, session };
    sessionTiming.of = { isRepeated };
    writeTiming(bytes.reset(), timing);
    sessionTiming.of = timing;
  }
  writer.range(bytes.buffer, 0, bytes.length);
  if (session?.callHash !== undefined) writer.varint(session.callHash);
}

function isSameSession(one: Write["session"], other: Write["session"]): boolean {
  const hasSameFlags = (one?.callHash === undefined) === (other?.callHash === undefined);
  return hasSameFlags && one?.hash === other?.hash && one?.notAfterMs === other?.notAfterMs;
}

/**
 * Skips what `writeTiming` wrote, in a command that is known to be valid.
 *
 * @returns false for the command of a session, which is not skipped
 */
export function skipTiming(reader: ByteReader): boolean {
  const flags = reader.u8();
  if ((flags & FLAG.waits) !== 0) reader.varint();
  if ((flags & FLAG.clock) !== 0) reader.varint();
  return (flags & FLAG.session) === 0;
}

export function writeOperationHead(writer: ByteWriter, { code, kind, collection }: Operation): void {
  writer.u8(code).u8(kind).text(collection);
}

/** @throws DecodeError */
function readWrite(reader: ByteReader, types: OperationTypes): Write {
  const client = reader.varint();
  if (client === 0) throw new DecodeError("a command has the invalid client ID 0");
  const call = reader.varint();
  const settled = call - reader.varint(call);
  const first = call - reader.varint(call);
  const flags = reader.u8();
  const known = FLAG.repeated | FLAG.waits | FLAG.clock | FLAG.session;
  if (flags > ((flags & FLAG.session) === 0 ? known : known | FLAG.callHash))
    throw new DecodeError("unknown command flag");
  const isRepeated = (flags & FLAG.repeated) !== 0;
  const waitMs = (flags & FLAG.waits) === 0 ? undefined : reader.varint();
  const wallMs = (flags & FLAG.clock) === 0 ? undefined : reader.varint();
  const session = (flags & FLAG.session) === 0 ? undefined : readSession(reader, flags);
  const doubtful = readList(reader, DOUBTFUL_MAX, 1, readDoubtful, call);
  const preconditions = readList(reader, LIMITS.transactionStepsMax, 3, readPrecondition, undefined);
  const operations = readList(reader, LIMITS.transactionStepsMax, 3, readOperation, types);
  return { client, call, settled, doubtful, first, isRepeated, waitMs, wallMs, session, preconditions, operations };
}

function readSession(reader: ByteReader, flags: number): Write["session"] {
  const hash = readHash(reader);
  const notAfterMs = reader.varint();
  return (flags & FLAG.callHash) === 0 ? { hash, notAfterMs } : { hash, notAfterMs, callHash: reader.varint() };
}

/** The session of the last command, which nearly always sent the next one too. */
let latestHash = "";

function readHash(reader: ByteReader): string {
  const { position, source } = reader;
  const length = reader.varint(SESSION.hashBytes);
  let isSame = length === latestHash.length;
  for (let at = 0; isSame && at < length; at++) isSame = source[position + 1 + at] === latestHash.charCodeAt(at);
  if (isSame) reader.skip(length);
  else latestHash = reader.seek(position).latin1(SESSION.hashBytes);
  return latestHash;
}

const NOTHING: readonly never[] = [];

/**
 * Nearly all lists have one item or none. An array that grows from nothing would allocate 17 slots for its first item.
 */
function readList<T, C>(
  reader: ByteReader,
  max: number,
  itemBytesMin: number,
  read: (reader: ByteReader, context: C) => T,
  context: C,
): readonly T[] {
  const count = reader.count(max, itemBytesMin);
  if (count === 0) return NOTHING;
  const items = [read(reader, context)];
  while (items.length < count) items.push(read(reader, context));
  return items;
}

function readDoubtful(reader: ByteReader, call: number): number {
  return call - reader.varint(call);
}

export function readOperation(reader: ByteReader, types: OperationTypes): Operation {
  const code = reader.u8();
  if (!types.has(code)) throw new UnknownCommand(`write (operation ${code})`);
  const type = types.of({ code });
  const kind = reader.u8() as Kind;
  if (!type.kinds.includes(kind)) throw new DecodeError("the operation does not apply to this kind of collection");
  return type.read(reader, { code, kind, collection: readName(reader) });
}

/**
 * The collection of the last operation, which is nearly always that of the next one. It is ASCII, so its bytes are its
 * characters.
 */
let latestName = "";

function readName(reader: ByteReader): string {
  const length = reader.varint(LIMITS.nameBytesMax);
  if (length === latestName.length && reader.skipAscii(latestName)) return latestName;
  const name = reader.ascii(length);
  if (name === undefined) return reader.utf8(length);
  latestName = name;
  return name;
}

function writePrecondition(writer: ByteWriter, precondition: Precondition): void {
  writer.u8(PRECONDITION[precondition.type]).text(precondition.collection);
  if (precondition.type !== "whole") writeKey(writer, precondition.key);
  if (precondition.type === "number") writer.float64(precondition.value);
  else writer.varint(precondition.position);
  if (precondition.type === "lease") writer.varint(precondition.number);
}

function readPrecondition(reader: ByteReader): Precondition {
  const tag = reader.u8();
  const collection = reader.text(LIMITS.nameBytesMax);
  if (tag === PRECONDITION.whole) return { type: "whole", collection, position: reader.varint() };
  if (tag === PRECONDITION.number) return { type: "number", collection, key: readKey(reader), value: reader.float64() };
  if (tag !== PRECONDITION.key && tag !== PRECONDITION.lease) throw new DecodeError("unknown precondition type");
  const key = readKey(reader);
  const position = reader.varint();
  if (tag === PRECONDITION.key) return { type: "key", collection, key, position };
  return { type: "lease", collection, key, position, number: reader.varint() };
}
