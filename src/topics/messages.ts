import { LIMITS } from "../env/index.ts";
import type { UniqueId } from "../identity/index.ts";
import { STREAM_FRAME } from "../streams/index.ts";
import { ByteReader, ByteWriter } from "../wire/index.ts";
import type { Selector } from "./channel-index.ts";

// Later versions may append fields to the hello and to every frame but `values`.

/** The protocol of the link between two nodes that have opened a topic. */
export const TOPIC_PROTOCOL = "mosaik/topic/1";

/** The kinds of frames. Only the acceptor sends `accept`, and both ends send the others after it. */
export const TOPIC_FRAME = {
  /** Admits the dialer. It is empty. */
  accept: STREAM_FRAME.accept,
  /** A batch of values as in a stream. Each starts with a `MessageHeader`. */
  values: STREAM_FRAME.values,
  changes: 18,
  confirm: 19,
  /** Frames of this kind and above are skipped by peers that do not know them. */
  skippable: STREAM_FRAME.skippable,
  /** The last `Sequence` of interests whose messages may have been dropped. */
  sequences: STREAM_FRAME.skippable,
} as const;

export interface TopicHello {
  readonly topic: UniqueId;
  /** The name of the codec, which must be the same at both ends. */
  readonly codec: string;
}

export function encodeTopicHello({ topic, codec }: TopicHello): Uint8Array {
  return new ByteWriter(128).id(topic).text(codec).finish();
}

/** @throws DecodeError */
export function decodeTopicHello(bytes: Uint8Array): TopicHello {
  const reader = new ByteReader(bytes);
  return { topic: reader.id(), codec: reader.text(LIMITS.nameBytesMax) };
}

/**
 * What all subscriptions of a node with the same selector ask of its peers. Ids only grow, so a late message never
 * reaches a later interest.
 */
export interface Interest extends Selector {
  readonly id: number;
}

/** Changes the interests of the sender. A link starts with none. */
export interface Changes {
  readonly removed: readonly number[];
  /** By ascending id. */
  readonly added: readonly Interest[];
  /** False if more changes are waiting to be sent. */
  readonly isComplete: boolean;
}

export function encodeChanges({ removed, added, isComplete }: Changes): Uint8Array {
  const writer = new ByteWriter().bool(isComplete).varint(removed.length);
  for (const id of removed) writer.varint(id);
  writer.varint(added.length);
  for (const { id, isPrefix, name } of added) writer.varint(id).bool(isPrefix).text(name);
  return writer.finish();
}

/** @throws DecodeError */
export function decodeChanges(bytes: Uint8Array): Changes {
  const reader = new ByteReader(bytes);
  const list = <T>(read: () => T): T[] => Array.from({ length: reader.count(LIMITS.topicChangesMax) }, read);
  return {
    isComplete: reader.bool(),
    removed: list(() => reader.varint()),
    added: list(() => ({ id: reader.varint(), isPrefix: reader.bool(), name: readChannel(reader) })),
  };
}

/** The reply to `Changes` that add an interest. */
export interface Confirm {
  /** The interests up to this id are in effect. */
  readonly id: number;
  /** Whether the sender has ever published on this topic. If not, a new link cannot have missed anything. */
  readonly hasPublished: boolean;
}

export function encodeConfirm({ id, hasPublished }: Confirm): Uint8Array {
  return new ByteWriter(16).varint(id).bool(hasPublished).finish();
}

/** @throws DecodeError */
export function decodeConfirm(bytes: Uint8Array): Confirm {
  const reader = new ByteReader(bytes);
  return { id: reader.varint(), hasPublished: reader.bool() };
}

/** `sequence` counts the messages for an interest on this link, from 1. */
export type Sequence = Readonly<{ id: number; sequence: number }>;

export function encodeSequences(sequences: readonly Sequence[]): Uint8Array {
  const writer = new ByteWriter().varint(sequences.length);
  for (const { id, sequence } of sequences) writer.varint(id).varint(sequence);
  return writer.finish();
}

/** @throws DecodeError */
export function decodeSequences(bytes: Uint8Array): readonly Sequence[] {
  const reader = new ByteReader(bytes);
  const length = reader.count(LIMITS.topicChangesMax);
  return Array.from({ length }, () => ({ id: reader.varint(), sequence: reader.varint() }));
}

export interface MessageHeader {
  readonly channel: string;
  /** The receiver's interests that match. */
  readonly targets: readonly Sequence[];
}

export function writeHeader(writer: ByteWriter, { channel, targets }: MessageHeader): ByteWriter {
  writer.text(channel).varint(targets.length);
  for (const { id, sequence } of targets) writer.varint(id).varint(sequence);
  return writer;
}

/** @throws DecodeError */
export function readHeader(reader: ByteReader): MessageHeader {
  const channel = readChannel(reader);
  const targets = [];
  // A channel matches itself, the empty prefix, and one prefix for each character.
  for (let left = reader.count(channel.length + 2); left > 0; left--)
    targets.push({ id: reader.varint(), sequence: reader.varint() });
  return { channel, targets };
}

function readChannel(reader: ByteReader): string {
  return reader.text(LIMITS.topicChannelBytesMax);
}
