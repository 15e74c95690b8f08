import { LIMITS } from "../../env/index.ts";
import { ByteReader, ByteWriter, DecodeError, type ValueForm } from "../../wire/index.ts";

/**
 * The encoded commands of one call, at least one. They share an entry, so either all or none are committed. They occupy
 * `start` to `end` of a larger buffer, each prefixed with its length (a varint). A typed array per batch would cost
 * more than a small command.
 */
export interface CommandBatch {
  readonly count: number;
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/** A batch that was encoded on this node. */
export interface EncodedBatch extends CommandBatch {
  /** The highest form of its values. The log accepts a form above 1 only once the group has agreed on it. */
  readonly form: ValueForm;
}

/** A batch on its way to the leader. */
export interface NumberedBatch extends CommandBatch {
  readonly number: number;
}

export function bytesOf({ start, end }: CommandBatch): number {
  return end - start;
}

export function writeBatch(target: ByteWriter, { count, bytes, start, end }: CommandBatch): void {
  target.varint(count).range(bytes, start, end);
}

/**
 * Like `writeBatch` for each. Batches that lie next to each other with their counts, as the calls of one turn do, are
 * copied in one piece.
 */
export function writeBatches(target: ByteWriter, batches: readonly CommandBatch[]): void {
  for (let at = 0; at < batches.length; ) {
    const { count, bytes, start, end: firstEnd } = batches[at++] as CommandBatch;
    let end = firstEnd;
    for (let next = batches[at]; next?.bytes === bytes; next = batches[++at]) {
      if (next.start !== end + 1 || next.count >= 0x80 || bytes[end] !== next.count) break;
      end = next.end;
    }
    target.varint(count).range(bytes, start, end);
  }
}

/**
 * Reads a batch. It refers to the reader's buffer, so copy it to keep it for long.
 *
 * @throws DecodeError
 */
export function readBatch(reader: ByteReader, commandsMax: number = LIMITS.batchCommandsMax): CommandBatch {
  const count = reader.count(Math.min(commandsMax, LIMITS.batchCommandsMax));
  if (count === 0) throw new DecodeError("batch has no commands");
  const start = reader.position;
  for (let i = 0; i < count; i++) reader.skip(reader.varint(LIMITS.commandBytesMax));
  return { count, bytes: reader.source, start, end: reader.position };
}

/**
 * Decodes each command by calling `read` with its length.
 *
 * @param formMax - the highest value form allowed
 * @throws whatever `read` throws
 */
export function readCommands<T>(
  { count, bytes, start }: CommandBatch,
  read: (from: ByteReader, bytes: number) => T,
  formMax: ValueForm = 1,
): T[] {
  const reader = new ByteReader(bytes, start);
  reader.valueForm = formMax;
  const commands: T[] = new Array(count);
  for (let i = 0; i < count; i++) commands[i] = read(reader, reader.varint());
  return commands;
}

const ARENA_BYTES = 16 * 1024;
/** Larger pieces get a dedicated buffer. */
const SHARED_BYTES_MAX = ARENA_BYTES / 4;
let arena = new Uint8Array(ARENA_BYTES);
let arenaUsed = 0;

/**
 * Allocates bytes for a call in flight. The small calls of all groups share a buffer, because a dedicated one costs
 * more than the commands in it. Anything that outlives the call must copy these bytes, as the log does.
 */
function allocateBytes(length: number): { readonly bytes: Uint8Array; readonly start: number } {
  if (length > SHARED_BYTES_MAX) return { bytes: new Uint8Array(length), start: 0 };
  if (length > ARENA_BYTES - arenaUsed) {
    arena = new Uint8Array(ARENA_BYTES);
    arenaUsed = 0;
  }
  const start = arenaUsed;
  arenaUsed += length;
  return { bytes: arena, start };
}

/**
 * An idle writer. A getter in a command may send another command during encoding, and that call creates a separate
 * writer.
 */
let idle: ByteWriter | undefined;

/**
 * Encodes the commands of one call.
 *
 * @param formMax - the highest form that its values may have
 * @returns undefined if they exceed `LIMITS.batchBytesMax`
 * @throws what `write` throws
 */
export function encodeBatch<T>(
  commands: readonly T[],
  write: (target: ByteWriter, command: T) => void,
  formMax: ValueForm = 1,
): EncodedBatch | undefined {
  const writer = idle ?? new ByteWriter(4096);
  idle = undefined;
  writer.valueForm = formMax;
  try {
    for (const command of commands) {
      const start = writer.length;
      write(writer.u8(0), command);
      writer.insertLength(start);
      if (writer.length > LIMITS.batchBytesMax) return undefined;
    }
    const { bytes, start: before } = allocateBytes(1 + writer.length);
    const start = before + 1;
    // See `writeBatches`.
    bytes[before] = commands.length;
    writer.copyTo(bytes, start);
    return { count: commands.length, bytes, start, end: start + writer.length, form: writer.valueFormSeen };
  } finally {
    writer.reset();
    idle = writer;
  }
}
