import { atEndOfTurn, LIMITS } from "../env/index.ts";
import type { UniqueId } from "../identity/index.ts";
import type { PeerLink } from "../matching/index.ts";
import { ByteReader, ByteWriter, DecodeError, inlineMessagePack, type Link, memoryOfLastValue } from "../wire/index.ts";

/** The protocol of the link between a client and a server. The client dials. */
export const SERVICE_PROTOCOL = "mosaik/service/1";
/** The only kind of frame. It holds one or more messages. */
export const SERVICE_FRAME = 16;
/** Frames and messages of this kind and above are skipped by peers that do not know them. */
const SKIPPABLE = 128;

/**
 * The types of messages. All have the same layout, and fields that a type does not use are 0 or empty:
 *
 * type u8 · call id varint · number varint · metadata bytes · value bytes
 */
export const MESSAGE = {
  /** Client: runs a call. `number` is the time left in milliseconds, or 0 for no deadline. */
  call: 1,
  /**
   * Client: the reply is no longer needed. `number` is 1 if the deadline passed. The server still answers when the
   * handler ends.
   */
  cancel: 2,
  /** Client: queues for slots, after `notStarted`. Until `idle`, it sends one call for each granted slot. */
  wait: 3,
  /** Client: leaves the queue, and returns its unused slots. */
  idle: 4,
  /** Server: admits the client. `number` is the server's concurrency. */
  accept: 32,
  reply: 33,
  /** Server: the handler threw a `Rejection`. The value is `[reason, data]`. */
  rejected: 34,
  /** Server: the handler failed. `number` is a `FAILURE`. */
  failed: 35,
  /** Server: the call was aborted or timed out, and may have started. */
  aborted: 36,
  /** Server: the request does not match the schema, so the call did not start. The value lists the issues. */
  invalid: 37,
  /** Server: the call did not start, because the server is busy or draining. */
  notStarted: 38,
  /** Server: `number` slots are reserved for this client. */
  grant: 39,
  /** Server: starts no more calls on this link, and answers the running ones. `number` is the close code. */
  draining: 40,
  /** Server: the last message. Every call without an answer did not start, and never will. */
  drained: 41,
} as const;

/** Why a call failed at its server. Clients treat unknown numbers as `threw`. */
export const FAILURE = { threw: 0, replyTooLarge: 1, replyInvalid: 2, repliesUnread: 3, replyNotEncodable: 4 } as const;

/** The W3C trace context of a call. */
export interface CallMetadata {
  readonly traceparent?: string | undefined;
  readonly tracestate?: string | undefined;
}

/** Metadata is a sequence of fields: number (varint), then bytes. Unknown numbers are skipped. */
const FIELDS = [
  { number: 1, name: "traceparent" },
  { number: 2, name: "tracestate" },
] as const;

export const NOTHING: Uint8Array = new Uint8Array(0);
const NO_METADATA: CallMetadata = Object.freeze({});

/** Leaves out a field that is too long or not printable ASCII, because tracing must never fail a call. */
export function encodeMetadata(metadata: CallMetadata): Uint8Array {
  const writer = new ByteWriter(64);
  for (const { number, name } of FIELDS) {
    const text = metadata[name];
    if (isTraceText(text)) writer.varint(number).text(text);
  }
  return writer.finish();
}

/** @throws DecodeError */
function decodeMetadata(bytes: Uint8Array): CallMetadata {
  const metadata: Record<string, string> = {};
  for (const reader = new ByteReader(bytes); reader.remaining > 0; ) {
    const number = reader.varint();
    const text = reader.latin1(bytes.length);
    const field = FIELDS.find((known) => known.number === number);
    if (field !== undefined && isTraceText(text)) metadata[field.name] = text;
  }
  return metadata;
}

function isTraceText(text: unknown): text is string {
  return typeof text === "string" && text.length <= LIMITS.callTraceBytesMax && /^[\t -~]+$/.test(text);
}

/** The payload of a client's hello. */
export function encodeHello(service: UniqueId): Uint8Array {
  return new ByteWriter(32).id(service).finish();
}

/**
 * Ignores further bytes, which later versions may append.
 *
 * @throws DecodeError
 */
export function decodeHello(payload: Uint8Array): UniqueId {
  return new ByteReader(payload).id();
}

/** Reads the messages of one frame. Its fields describe the current message, so that reading allocates nothing. */
export class MessageReader {
  type = 0;
  id = 0;
  number = 0;
  metadata: CallMetadata = NO_METADATA;
  valueBytes = 0;
  readonly #reader: ByteReader;
  /** Where the current message ends. */
  #end = 0;

  /** @throws DecodeError */
  constructor(kind: number, payload: Uint8Array) {
    if (kind !== SERVICE_FRAME && kind < SKIPPABLE) throw new DecodeError(`unexpected frame kind ${kind}`);
    this.#reader = new ByteReader(kind === SERVICE_FRAME ? payload : NOTHING);
    this.#reader.valueForm = 2;
  }

  /**
   * Moves to the next message. Returns false after the last one.
   *
   * @throws DecodeError
   */
  next(): boolean {
    const reader = this.#reader;
    do {
      reader.skip(this.#end - reader.position);
      if (reader.remaining === 0) return false;
      this.type = reader.u8();
      this.id = reader.varint();
      this.number = reader.varint();
      const metadataBytes = reader.count(LIMITS.callMetadataBytesMax);
      this.metadata = metadataBytes === 0 ? NO_METADATA : decodeMetadata(reader.fixed(metadataBytes));
      this.valueBytes = reader.count(LIMITS.callValueBytesMax);
      this.#end = reader.position + this.valueBytes;
    } while (this.type >= SKIPPABLE);
    return true;
  }

  /**
   * Decodes the value of the current message. Call it at most once.
   *
   * @throws DecodeError
   */
  value(): unknown {
    return inlineMessagePack.read(this.#reader, this.valueBytes);
  }

  /** The estimated memory of the decoded value. Read it right after `value`. */
  get valueMemory(): number {
    return Math.max(this.valueBytes, memoryOfLastValue());
  }

  unexpected(): DecodeError {
    return new DecodeError(`unexpected message of type ${this.type}`);
  }
}

type OutboxLink = Pick<PeerLink, "send" | "flush" | "queuedBytes"> & Pick<Link, "cork">;

/** This many messages leave before the tick ends, so that the peer works on them while this node prepares the rest. */
const MESSAGES_PER_FRAME = 32;

/** Collects the messages of one event-loop tick for one link, and sends them in few frames. */
export class MessageOutbox {
  readonly #link: OutboxLink;
  #writer = new ByteWriter(1_024);
  #count = 0;
  #isScheduled = false;

  constructor(link: OutboxLink) {
    this.#link = link;
  }

  /** Whether the peer reads too slowly for more calls or replies. The link's `onDrain` follows. */
  get isFull(): boolean {
    return this.#link.queuedBytes >= LIMITS.serviceLinkBytes;
  }

  add(type: number, id = 0, number = 0, value: Uint8Array = NOTHING, metadata: Uint8Array = NOTHING): void {
    this.#writer.u8(type).varint(id).varint(number).bytes(metadata).bytes(value);
    if (++this.#count === MESSAGES_PER_FRAME || this.#writer.length >= LIMITS.serviceChunkBytes) this.flush();
    else if (!this.#isScheduled) {
      this.#isScheduled = true;
      atEndOfTurn(this.#atEndOfTurn);
    }
  }

  flush(): void {
    const writer = this.#writer;
    if (writer.length === 0) return;
    this.#count = 0;
    // A writer keeps its size, and an idle link must not hold megabytes.
    const isLarge = writer.length > 2 * LIMITS.serviceChunkBytes;
    if (isLarge) this.#writer = new ByteWriter(1_024);
    this.#link.cork?.();
    this.#link.send(SERVICE_FRAME, isLarge ? writer.view() : writer.finishPooled());
    this.#link.flush();
  }

  readonly #atEndOfTurn = (): void => {
    this.#isScheduled = false;
    this.flush();
  };
}
