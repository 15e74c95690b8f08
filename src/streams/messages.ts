import { LIMITS } from "../env/index.ts";
import type { UniqueId } from "../identity/index.ts";
import { ByteReader, ByteWriter, DecodeError, type HelloSections, type ValueForm } from "../wire/index.ts";

// docs/internals/compatibility.md describes how each message may be extended. test/released records the bytes.

/** The protocol of the link between a consumer and a producer. The consumer dials. */
export const STREAM_PROTOCOL = "mosaik/stream/1";

/** The kinds of frames. Consumers send only `reading`. */
export const STREAM_FRAME = {
  /**
   * Admits the consumer. It names the substream and the next sequence there. It is the first frame, and is sent once.
   */
  accept: 16,
  /**
   * Values with contiguous sequences: the sequence of the first one (varint), then each value behind its length (u32).
   */
  values: 17,
  /** Frames of this kind and above are skipped by peers that do not know them. */
  skippable: 128,
  /**
   * A consumer that has paused its link is still reading earlier values. The producer could not tell, because the
   * link buffers many. Empty, and sent at most once per second.
   */
  reading: 128,
} as const;

/** Sections in the hello of a link, from both ends. */
const SECTION = {
  /** The highest form of values that this peer reads (varint). Later versions append more. */
  abilities: 16,
  /** The criteria of a consumer, in form 2 of values. The payload of the hello has no criteria then. */
  criteria: 17,
  /** A `ConsumerHistory`: the wait (varint) and the token (bytes). Later versions may append fields. */
  history: 18,
} as const;

/** What a peer can read. A producer refuses a consumer that lacks this section. */
export interface Abilities {
  /** The highest `ValueForm` that the peer reads. */
  readonly valueForm: number;
}

export const OUR_ABILITIES: Abilities = { valueForm: 2 };
export const OUR_SECTIONS: HelloSections = encodeAbilities(OUR_ABILITIES);

export function encodeAbilities({ valueForm }: Abilities): HelloSections {
  return new Map([[SECTION.abilities, new ByteWriter(16).varint(valueForm).finish()]]);
}

/** @throws DecodeError */
export function decodeAbilities(sections: HelloSections): Abilities {
  const section = sections.get(SECTION.abilities);
  if (section === undefined) return { valueForm: 1 };
  const valueForm = new ByteReader(section).varint();
  if (valueForm === 0) throw new DecodeError("the value format must be at least 1");
  return { valueForm };
}

/**
 * The payload of a consumer's hello. The consumer does not know the version of the producer yet, so its layout
 * never changes.
 */
export interface ConsumerHello {
  readonly stream: UniqueId;
  /** The name of the codec, which must be the producer's. */
  readonly codec: string;
  /** Encoded. Undefined: the consumer wants all values. */
  readonly criteria: Uint8Array | undefined;
  /**
   * The form of the criteria. Criteria in form 2 travel in a section, because the payload holds only form 1.
   * Default: 1.
   */
  readonly criteriaForm?: ValueForm;
  /** It travels in a section. */
  readonly history?: ConsumerHistory;
}

/** Shows a new producer whether it owes its first values to a consumer. */
export interface ConsumerHistory {
  /** How long the consumer has been open and had a slot for this producer. */
  readonly waitedMs: number;
  /** The token of the last `Accept` that the consumer got from this peer. Empty if there was none. */
  readonly substream: string;
}

/** Encodes a consumer's hello, which has a payload and sections. */
export function encodeConsumerHello(opening: ConsumerHello): {
  readonly payload: Uint8Array;
  readonly sections: HelloSections;
} {
  const { criteria, criteriaForm, history } = opening;
  const sections = new Map(OUR_SECTIONS);
  const isInSection = criteria !== undefined && criteriaForm === 2;
  if (isInSection) sections.set(SECTION.criteria, criteria);
  if (history !== undefined) sections.set(SECTION.history, encodeHistory(history));
  return { payload: encodeHelloPayload(isInSection ? { ...opening, criteria: undefined } : opening), sections };
}

function encodeHistory({ waitedMs, substream }: ConsumerHistory): Uint8Array {
  return new ByteWriter(32).varint(waitedMs).bytes(Buffer.from(substream, "hex")).finish();
}

function decodeHistory(section: Uint8Array | undefined): Pick<ConsumerHello, "history"> {
  if (section === undefined) return {};
  const reader = new ByteReader(section);
  return {
    history: { waitedMs: reader.varint(), substream: Buffer.from(reader.bytes(SUBSTREAM_BYTES)).toString("hex") },
  };
}

/** @throws DecodeError */
export function decodeConsumerHello(payload: Uint8Array, sections: HelloSections): ConsumerHello {
  const opening = { ...decodeHelloPayload(payload), ...decodeHistory(sections.get(SECTION.history)) };
  const criteria = sections.get(SECTION.criteria);
  if (criteria === undefined) return opening;
  if (opening.criteria !== undefined) throw new DecodeError("the criteria were sent twice");
  if (criteria.length > LIMITS.streamCriteriaBytesMax) throw new DecodeError("the criteria exceed the size limit");
  return { ...opening, criteria, criteriaForm: 2 };
}

export function encodeHelloPayload({ stream, codec, criteria }: ConsumerHello): Uint8Array {
  const writer = new ByteWriter(128)
    .id(stream)
    .text(codec)
    .bool(criteria !== undefined);
  if (criteria !== undefined) writer.bytes(criteria);
  return writer.finish();
}

/** @throws DecodeError */
export function decodeHelloPayload(bytes: Uint8Array): ConsumerHello {
  const reader = new ByteReader(bytes);
  const stream = reader.id();
  const codec = reader.text(LIMITS.nameBytesMax);
  const criteria = reader.bool() ? reader.bytesCopy(LIMITS.streamCriteriaBytesMax) : undefined;
  reader.end();
  return { stream, codec, criteria };
}

/** The place where a consumer enters the substream of its criteria. */
export interface Accept {
  /** A random token of the producer for this substream, 32 hex digits. Sequences continue while it stays the same. */
  readonly substream: string;
  /** The sequence of the next value, at least 1. */
  readonly next: number;
}

const SUBSTREAM_BYTES = 16;

export function encodeAccept({ substream, next }: Accept): Uint8Array {
  return new ByteWriter(32).fixed(Buffer.from(substream, "hex")).varint(next).finish();
}

/**
 * Skips the sections that may follow: each has a number (varint), a length and bytes. No section is known yet.
 * @throws DecodeError
 */
export function decodeAccept(bytes: Uint8Array): Accept {
  const reader = new ByteReader(bytes);
  const substream = Buffer.from(reader.fixed(SUBSTREAM_BYTES)).toString("hex");
  const next = reader.varint();
  if (next === 0) throw new DecodeError("the sequence number must be at least 1");
  while (reader.remaining > 0) {
    reader.varint();
    reader.bytes(reader.remaining);
  }
  return { substream, next };
}
