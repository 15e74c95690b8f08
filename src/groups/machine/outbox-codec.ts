/**
 * The two things that an outbox stores: acknowledgements in the log, and pending messages in snapshots.
 */
import { LIMITS } from "../../env/index.ts";
import { ByteReader, ByteWriter } from "../../wire/index.ts";

/**
 * An acknowledgement bypasses the application's codec. No MessagePack or UTF-8 starts with the first of these bytes.
 */
const MAGIC = Buffer.from("\xc1mosaik/outbox", "latin1");
const CHUNK_BYTES = 16 * 1_024;

/**
 * Identifies a message in its queue. It is not a counter, so a build that emits more or less for one command cannot
 * shift the other messages.
 */
export interface MessagePlace {
  /** The incarnation in which the command ran. */
  readonly origin: string;
  readonly position: number;
  /** The number of earlier messages from that command to that queue. */
  readonly part: number;
}

export interface Emitted extends MessagePlace {
  /** The command's time. It distinguishes two commands with one position, if the group was started from older disks. */
  readonly timeMs: number;
  readonly value: Uint8Array;
  readonly options: string;
}

/** Removes the messages of one queue up to this one. */
export interface Acknowledgement extends MessagePlace {
  readonly queue: string;
  /** The number of messages that the queue's group has received in total. 0 if the messages are dropped. */
  readonly received: number;
}

export interface QueueMessages {
  readonly queue: string;
  /** The highest `received` of any acknowledgement. */
  readonly received: number;
  readonly messages: readonly Emitted[];
}

export function writeAcknowledgement(writer: ByteWriter, acknowledgement: Acknowledgement): void {
  const { queue, received, origin, position, part } = acknowledgement;
  writer.fixed(MAGIC).text(queue).varint(received).text(origin).varint(position).varint(part);
}

export function isAcknowledgement(bytes: Uint8Array, start: number, length: number): boolean {
  return bytes[start] === MAGIC[0] && length >= MAGIC.length && MAGIC.compare(bytes, start, start + MAGIC.length) === 0;
}

/** @throws DecodeError */
export function readAcknowledgement(reader: ByteReader, length: number): Acknowledgement {
  const end = reader.position + length;
  reader.skip(MAGIC.length);
  const acknowledgement = { ...readHead(reader), position: reader.varint(), part: reader.varint() };
  reader.endAt(end);
  return acknowledgement;
}

/** Yields at least one chunk for each queue. The messages of a chunk have the same origin. */
export function* encodeMessages(queues: readonly QueueMessages[]): Generator<Uint8Array, void, void> {
  const writer = new ByteWriter();
  for (const { queue, received, messages } of queues) {
    let at = 0;
    do {
      const origin = messages[at]?.origin ?? "";
      writer.text(queue).varint(received).text(origin);
      for (let next = messages[at]; next?.origin === origin && writer.length < CHUNK_BYTES; next = messages[++at])
        writer.varint(next.position).varint(next.part).varint(next.timeMs).bytes(next.value).text(next.options);
      yield writer.finish();
    } while (at < messages.length);
  }
}

/** @throws DecodeError */
export function decodeMessages(chunk: Uint8Array): QueueMessages {
  const reader = new ByteReader(chunk);
  const { queue, received, origin } = readHead(reader);
  const messages: Emitted[] = [];
  while (reader.remaining > 0) {
    messages.push({
      origin,
      position: reader.varint(),
      part: reader.varint(),
      timeMs: reader.varint(),
      value: reader.bytesCopy(LIMITS.outboxMessageBytesMax),
      options: reader.text(LIMITS.outboxMessageBytesMax),
    });
  }
  return { queue, received, messages };
}

function readHead(reader: ByteReader): Pick<Acknowledgement, "queue" | "received" | "origin"> {
  const queue = reader.text(LIMITS.nameBytesMax);
  return { queue, received: reader.varint(), origin: reader.text(LIMITS.nameBytesMax) };
}
