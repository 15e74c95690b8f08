import type { Peer } from "../discovery/index.ts";
import { deferred, LIMITS, type MosaikError, mosaikError, Scope } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import { type Dial, type DialClose, DialingSide, OnlineState, type PeerLink } from "../matching/index.ts";
import { type ByteReader, CLOSE, DecodeError, tryValidate, type Validated } from "../wire/index.ts";
import type { StreamContext } from "./context.ts";
import { type EncodedValue, readValue, type StreamRuntime } from "./define.ts";
import { Inbox, InvalidValue, SavedProgress, StreamDecoder } from "./delivery/index.ts";
import { type ConsumerHello, encodeConsumerHello, STREAM_FRAME, STREAM_PROTOCOL } from "./messages.ts";
import type { CheckedConsumerOptions } from "./options.ts";
import { ReaderStall } from "./stream-stalls.ts";
import type { Channel } from "./types.ts";

/** Stands for a value that the codec could not decode. */
const UNDECODABLE = Symbol("undecodable");

/** A producer that this consumer dials or is linked to. */
interface ProducerLink extends Dial {
  readonly decoder: StreamDecoder;
  /** When the producer admitted this consumer. */
  sinceUs: number | undefined;
}

export interface LocalConsumerOptions {
  readonly context: StreamContext;
  readonly stream: UniqueId;
  readonly runtime: StreamRuntime;
  readonly options: CheckedConsumerOptions;
  readonly criteria: EncodedValue | undefined;
}

/**
 * Receives the values of a consumer. It links to the producers that its `DialingSide` selects, and puts their values
 * into one inbox.
 *
 * Backpressure: while the inbox is full, each link keeps at most one unfinished frame and is not read.
 */
export class LocalConsumer {
  readonly inbox: Inbox;
  /** Resolves when the consumer has ended, and never rejects. */
  readonly closed: Promise<MosaikError | undefined>;
  readonly #closed = deferred<MosaikError | undefined>();
  readonly onlineState: OnlineState;
  readonly #context: StreamContext;
  readonly #options: LocalConsumerOptions;
  readonly #scope: Scope;
  readonly #dialer: DialingSide<ProducerLink>;
  /** How far the consumer has read the producers that it has no link with now. */
  readonly #progress = new SavedProgress();
  /**
   * Since when it wants the values of any new producer: since it was opened or, with `maxProducers`, since a slot
   * became free.
   */
  #waitingSinceMs: number;
  #hasWarned = false;
  readonly #stall = new ReaderStall();
  #invalidCount = 0;
  #hasWarnedOfMismatch = false;
  /** How many values the schema rejected in this tick. They use no inbox space, so they need a separate limit. */
  #refused = 0;
  #closing: Promise<void> | undefined;

  constructor(options: LocalConsumerOptions) {
    const { context, runtime, options: checked } = options;
    const { env, directory } = context;
    this.#options = options;
    this.#context = context;
    this.#waitingSinceMs = env.clock.monotonicMs();
    this.#scope = new Scope(env, context.onBug);
    const measure = (): (() => void) => directory.measure(({ streams }) => streams.includes(options.stream));
    this.#dialer = new DialingSide({
      context,
      scope: this.#scope,
      whose: { stream: runtime.name, end: "consumer" },
      require: checked.require,
      maxProducers: checked.maxProducers,
      prefer: checked.prefer,
      rechecksOnClose: false,
      isAnnounced: (id) => this.#peerProducesStream(id),
      measure,
      extend: (dial) => this.#withDecoder(dial),
      connect: (id, signal) => this.#dialProducer(id, signal),
      onLink: (source, link) => this.#onLink(source, link),
      onEnded: (source, close) => this.#onEnded(source, close),
      onChange: () => this.onlineState.update(),
    });
    this.inbox = new Inbox(checked.maxQueued, () => this.#resumeReading());
    this.onlineState = new OnlineState({
      whose: `the consumer of \`${runtime.name}\``,
      onlineWhen: checked.onlineWhen,
      connected: () => this.#acceptedProducers(),
      known: { timers: this.#scope, areConnecting: () => this.#dialer.pending.length > 0 },
      measure,
    });
    this.closed = this.#closed.promise;
    this.#dialer.start(directory.producing(options.stream));
  }

  /** The name of the stream. */
  get name(): string {
    return this.#options.runtime.name;
  }

  get channels(): readonly Channel[] {
    return [...this.#acceptedProducers()].map(({ id, peer, decoder, sinceUs }) => ({
      peer,
      queued: this.inbox.countOf(id),
      items: decoder.items,
      bytes: decoder.bytes,
      missed: decoder.missed,
      invalid: decoder.invalid,
      uptimeMs: (this.#context.env.clock.monotonicUs() - sinceUs) / 1_000,
    }));
  }

  /** The number of producers that admitted this consumer. */
  get producerCount(): number {
    return [...this.#acceptedProducers()].length;
  }

  get #freeSlots(): number {
    const { maxProducers } = this.#options.options;
    return maxProducers === undefined ? Number.POSITIVE_INFINITY : maxProducers - this.producerCount;
  }

  inspect(): object {
    return {
      stream: this.#options.stream,
      name: this.#options.runtime.name,
      queued: this.inbox.size,
      producers: this.#dialer.inspect(),
    };
  }

  /**
   * Called once per second.
   *
   * @returns whether the application has stopped getting values
   */
  checkStall(): boolean {
    const { readCount, isFilled } = this.inbox;
    if (this.#stall.check(readCount, this.#invalidCount, isFilled) && isFilled) {
      for (const { decoder, link } of this.#dialer.dials.values())
        if (decoder.hasFrame) link?.send(STREAM_FRAME.reading, new Uint8Array(0));
    }
    return this.#stall.isStalled;
  }

  /** Drops unread values and closes all links, within `LIMITS.closeTimeoutMs`. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#dialer.stop();
    this.inbox.end();
    this.onlineState.close();
    const closing = this.#dialer.disconnectAll("the consumer is closed");
    await Promise.all([...closing, this.#scope.close(mosaikError("closed", "the consumer is closed"))]);
    this.#closed.resolve(undefined);
  }

  *#acceptedProducers(): Iterable<{
    id: PeerId;
    peer: Peer;
    decoder: StreamDecoder;
    sinceUs: number;
  }> {
    for (const { id, decoder, sinceUs } of this.#dialer.dials.values()) {
      const peer = this.#dialer.peer(id);
      if (sinceUs !== undefined && peer !== undefined) yield { id, peer, decoder, sinceUs };
    }
  }

  // ── Links ──

  #peerProducesStream(id: PeerId): boolean {
    const { directory } = this.#context;
    const entry = id === directory.selfId ? directory.self : directory.get(id);
    return entry?.streams.includes(this.#options.stream) ?? false;
  }

  #withDecoder(dial: Dial): ProducerLink {
    const { options } = this.#options;
    const { id } = dial;
    return {
      ...dial,
      sinceUs: undefined,
      decoder: new StreamDecoder({
        from: id,
        read: (reader, bytes) => this.#readValue(reader, bytes),
        validate: (value) => this.#validateValue(value),
        onInvalid: options.onInvalid,
        before: this.#progress.of(id, this.#dialer.nowMs),
      }),
    };
  }

  /**
   * Skips a value that the codec rejects, because the next ones may be readable.
   *
   * @throws if the value does not lie within its frame
   */
  #readValue(reader: ByteReader, bytes: number): unknown {
    const end = reader.position + bytes;
    try {
      return readValue(this.#options.runtime, reader, bytes);
    } catch (cause) {
      if (reader.position > end) throw cause;
      reader.skip(end - reader.position);
      this.#warnOfInvalidValue({ cause }, "a received value cannot be decoded by the stream's codec");
      return UNDECODABLE;
    }
  }

  #validateValue(value: unknown): Validated<unknown> {
    if (value === UNDECODABLE) return { ok: false, issues: [] };
    const checked = tryValidate(this.#options.runtime.schema, value);
    if (!checked.ok)
      this.#warnOfInvalidValue(
        { issue: checked.issues[0]?.message },
        "a received value does not match the stream's schema",
      );
    return checked;
  }

  /** Logs only the first one. If no value is valid, the application would otherwise just wait. */
  #warnOfInvalidValue(fields: object, problem: string): void {
    if (!this.#hasWarned) this.#context.logger.warn({ stream: this.name, ...fields }, problem);
    this.#hasWarned = true;
  }

  async #dialProducer(id: PeerId, signal: AbortSignal): Promise<PeerLink> {
    const { endpoint, directory, dialLocal, connectionCap } = this.#context;
    const { stream, runtime, criteria } = this.#options;
    const opening = { stream, codec: runtime.codec.name, criteria: criteria?.bytes, criteriaForm: criteria?.form ?? 1 };
    const withHistory = (): ConsumerHello => {
      const { nowMs } = this.#dialer;
      const substream = this.#progress.of(id, nowMs)?.substream ?? "";
      return {
        ...opening,
        history: { waitedMs: this.#freeSlots <= 0 ? 0 : Math.floor(nowMs - this.#waitingSinceMs), substream },
      };
    };
    if (id === directory.selfId) return dialLocal(withHistory());
    const { payload } = encodeConsumerHello(opening);
    return connectionCap.run(id, signal, () => {
      const addresses = directory.get(id)?.addresses ?? [];
      const hello = { payload: () => payload, sections: () => encodeConsumerHello(withHistory()).sections };
      return endpoint.dial({ id, addresses }, STREAM_PROTOCOL, { signal, ...hello });
    });
  }

  #onLink(source: ProducerLink, link: PeerLink): void {
    link.start({
      onFrame: (kind, payload) => this.#onFrame(source, kind, payload),
      onClose: (close) => this.#dialer.onClosed(source, close),
    });
  }

  #onFrame(source: ProducerLink, kind: number, payload: Uint8Array): void {
    if (!this.#dialer.isCurrent(source)) return;
    if (kind === STREAM_FRAME.values) {
      source.decoder.onValues(payload);
      this.#moveValuesToInbox(source);
    } else if (kind === STREAM_FRAME.accept) {
      source.decoder.onAccept(payload);
      source.sinceUs = this.#context.env.clock.monotonicUs();
      this.#dialer.onAccepted(source.id);
      this.onlineState.update();
    } else if (kind < STREAM_FRAME.skippable) throw new DecodeError(`unexpected frame kind ${kind}`);
  }

  /**
   * Moves values from the frame of a source to the inbox, as long as there is room and the tick's limit of rejected
   * values allows it.
   * @throws DecodeError
   */
  #moveValuesToInbox(source: ProducerLink): void {
    const { decoder, link } = source;
    const { counters } = this.#context;
    const before = { items: decoder.items, invalid: decoder.invalid };
    try {
      while (this.inbox.hasRoom && !this.#isThrottled) {
        const { invalid } = decoder;
        const arrival = decoder.next(LIMITS.streamRefusedBeforeRestMax - this.#refused);
        this.#throttleOnInvalidValues(decoder.invalid - invalid);
        if (arrival === undefined) break;
        this.inbox.push(arrival);
      }
    } catch (cause) {
      if (!(cause instanceof InvalidValue)) {
        counters.itemsInvalid++;
        throw cause;
      }
      void link?.close(CLOSE.protocolViolation, cause.message);
    } finally {
      counters.itemsReceived += decoder.items - before.items;
      counters.itemsInvalid += decoder.invalid - before.invalid;
      this.#invalidCount += decoder.invalid - before.invalid;
    }
    if (decoder.hasFrame || this.#isThrottled) link?.pause();
  }

  /** Whether the schema rejected so many values in this tick that no producer is read until the next one. */
  get #isThrottled(): boolean {
    return this.#refused >= LIMITS.streamRefusedBeforeRestMax;
  }

  #throttleOnInvalidValues(count: number): void {
    if (count === 0) return;
    if (this.#refused === 0) {
      this.#scope.after(0, () => {
        const wasResting = this.#isThrottled;
        this.#refused = 0;
        if (wasResting) this.#resumeReading();
      });
    }
    this.#refused += count;
  }

  /**
   * Continues after the inbox was full or the tick's limit was reached. Unfinished frames come first, then their links
   * are read again.
   */
  #resumeReading(): void {
    for (const source of [...this.#dialer.dials.values()]) {
      if (!source.decoder.hasFrame) {
        source.link?.resume();
        continue;
      }
      // The next round starts with another source.
      this.#dialer.moveToEnd(source);
      try {
        this.#moveValuesToInbox(source);
        if (!source.decoder.hasFrame && !this.#isThrottled) source.link?.resume();
      } catch (cause) {
        if (!(cause instanceof DecodeError)) throw cause;
        source.link?.resume();
        void source.link?.close(cause.closeCode, cause.message);
      }
      if (!this.inbox.hasRoom || this.#isThrottled) return;
    }
  }

  #onEnded({ id, decoder, sinceUs }: ProducerLink, close: DialClose | undefined): void {
    if (decoder.progress !== undefined) this.#progress.keep(id, decoder.progress, this.#dialer.nowMs);
    if (sinceUs !== undefined && this.#freeSlots === 1) this.#waitingSinceMs = this.#dialer.nowMs;
    if (close === undefined) return;
    const fields = { peer: UniqueId.short(id), stream: this.#options.runtime.name, ...close };
    if (close.code !== CLOSE.streamMismatch || this.#hasWarnedOfMismatch)
      return this.#context.logger.debug(fields, "a link to a producer ended");
    this.#hasWarnedOfMismatch = true;
    this.#context.logger.warn(fields, "a producer has rejected this consumer: define the stream alike on both nodes");
  }
}
