import type { AdmissionRule, Peer, PeerCount } from "../discovery/index.ts";
import type { Deadline, Handle, Options, Wait } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";

/**
 * The result of `defineStream`. Producers send values of type `In`, and consumers receive `Out`. Both are inferred from
 * the schema; without one, pass them as type arguments.
 */
export interface StreamDefinition<In, Out, Criteria> {
  readonly name: string;
  readonly "~types"?: [(value: In) => void, Out, Criteria];
}

/**
 * What a producer does when a consumer's queue is full. `disconnect` (the default) closes the link; the consumer
 * reconnects and learns how many values it missed. `drop-oldest` and `drop-newest` drop values. `wait` applies
 * backpressure, so the slowest consumer sets the pace for all.
 */
export type Lagging = "disconnect" | "drop-oldest" | "drop-newest" | "wait";

/** Which consumers a producer accepts, and how it treats slow ones. */
export type ProducerOptions<In> = {
  /** The consumers to serve. Default: all. */
  readonly require?: AdmissionRule | undefined;
  /** The maximum number of consumers. Default 4,096. */
  readonly maxConsumers?: number | undefined;
  /** The maximum number of values queued per consumer. Its link buffers about 512 KiB more. Default 1,024. */
  readonly maxQueued?: number | undefined;
  /**
   * The maximum number of bytes queued per consumer. A larger value is accepted if the queue is empty. Default 8 MiB.
   */
  readonly maxQueuedBytes?: number | undefined;
  /** What to do when a consumer's queue is full. Default `disconnect`. */
  readonly lagging?: Lagging | undefined;
  /**
   * How many consumers must be connected for the producer to be online. Until then `send` waits. Default: one, and the
   * producer keeps its first values for up to 5 seconds for the other consumers that were already waiting.
   */
  readonly onlineWhen?: PeerCount | undefined;
  /**
   * Called with each value that no consumer wanted, or that was sent while there was none. It is not called for values
   * dropped from a full queue. An error that it throws does not reach the sender.
   */
  readonly undelivered?: ((value: In) => void) | undefined;
};

/** Which producers and values a consumer accepts, and how much it queues. */
// Written out, this type would no longer be assignable from `ConsumerOptions<Criteria | undefined>`.
export type ConsumerOptions<Criteria> = Options<{
  /** The producers to receive from. Default: all. */
  require: AdmissionRule;
  /**
   * Selects the values that this consumer wants. The producer passes it to the stream's `matches`. At most 4 KiB.
   * Default: all values.
   */
  criteria: Criteria;
  /** The maximum number of producers to connect to. Default: all. */
  maxProducers: number;
  /**
   * Scores a producer. The consumer keeps those with the highest scores, and switches when a clearly better one
   * appears.
   */
  prefer: (peer: Peer) => number;
  /**
   * The maximum number of unread values. When the queue is full, the consumer stops reading its links, so the
   * producers' queues fill up. Default 1,024.
   */
  maxQueued: number;
  /**
   * What to do with a value that cannot be decoded or fails the schema: skip it and count it as missed (the default),
   * or disconnect from that producer.
   */
  onInvalid: "skip" | "disconnect";
  /** How many producers must be connected for the consumer to be online. Default: none, so it is online immediately. */
  onlineWhen: PeerCount;
}>;

/** The streams of this node. */
export interface Streams {
  /**
   * Opens a producer, which sends values to a stream's consumers. A second call for the same stream returns another
   * handle to the same producer, so the definition and options must be the same.
   *
   * @example
   * const orders = network.streams.produce(Orders);
   * await orders.send({ item: "tea" }); // waits until a consumer has connected
   *
   * @throws `bad-option`
   * @throws `definition-conflict`: the stream is already open on this node with a different definition or options
   * @throws `too-large`: this node already has 256 producers
   * @throws `closed`, also while a previous producer of the stream is still closing
   */
  produce<In, Out, Criteria>(stream: StreamDefinition<In, Out, Criteria>, options?: ProducerOptions<In>): Producer<In>;
  /**
   * Opens a consumer, which receives values from a stream's producers. Earlier values are not replayed, so await
   * `when.subscribed()` to know that values can arrive. Each consumer has separate links and a separate queue.
   *
   * @example
   * await using orders = network.streams.consume(Orders);
   * for await (const order of orders) console.log(order.item);
   *
   * @throws `bad-option`, `not-encodable` (for `criteria`), `overloaded`, `closed`
   */
  consume<In, Out, Criteria>(
    stream: StreamDefinition<In, Out, Criteria>,
    options?: ConsumerOptions<Criteria>,
  ): Consumer<Out>;
}

/** The link between one producer and one consumer, as either end sees it. All counts are per link. */
export type Channel = {
  readonly peer: Peer;
  /** Queued values: not yet sent at a producer, not yet read at a consumer. */
  readonly queued: number;
  /** Values that were sent or received. */
  readonly items: number;
  /** Their encoded size in bytes. */
  readonly bytes: number;
  /** Values that this consumer wanted and did not get. */
  readonly missed: number;
  /** Received values that could not be decoded or failed the schema. They also count as missed. */
  readonly invalid: number;
  readonly uptimeMs: number;
};

/** Waits for a state of a producer or consumer. */
export type StreamWhen = {
  /**
   * Resolves once the connected peers meet `onlineWhen`, which for a producer defaults to one consumer. A consumer is
   * online immediately by default, so use `subscribed` to wait for a producer. Waits forever without `timeoutMs`.
   *
   * @throws `closed`
   */
  readonly online: (options?: Deadline) => Promise<void>;
  /**
   * Resolves once the connected peers do not meet `onlineWhen`, or the handle closes. A new producer starts offline, so
   * await `online` first. Waits forever without `timeoutMs`.
   */
  readonly offline: (options?: Deadline) => Promise<void>;
  /**
   * Resolves once `minimumOf` connected peers (default: one) match the rule. Waits forever without `timeoutMs`. Without
   * a rule, a new consumer also waits up to a second for the other producers that its node already knows, so that it
   * gets their next values.
   *
   * @throws `closed`
   */
  subscribed(rule?: PeerCount & Deadline): Promise<void>;
  /**
   * The opposite of `subscribed`: resolves once no connected peer matches the rule, or fewer than `minimumOf` do. Like
   * `offline`, it also resolves when the handle closes. A peer satisfies `maxRttMs` until it has been measured.
   */
  unsubscribed(rule?: PeerCount & Deadline): Promise<void>;
};

/**
 * A handle to a producer. When the last handle closes, the producer flushes its queues for up to 5 seconds and closes
 * its links. Closing any other handle only cancels that handle's pending calls.
 */
export interface Producer<In> extends Handle {
  readonly isOnline: boolean;
  readonly consumers: readonly Channel[];
  readonly when: StreamWhen;
  /**
   * Sends a value to all consumers that want it. Resolves when the value is queued, not when it has arrived. Waits
   * while the producer is offline or full, by default forever.
   *
   * @example
   * await orders.send({ item: "tea" }, { timeoutMs: 5_000 });
   *
   * @throws `schema-rejected`, `not-encodable`, `too-large`: the value is in `details.rejected`
   * @throws `overloaded`: 16,384 calls or 128 MiB are already waiting
   * @throws `closed`, or the reason of the signal: the value was not queued
   */
  send(value: In, options?: Deadline): Promise<void>;
  /**
   * Sends each value in order, as `send` does. The next value is taken from the iterable once the previous one is
   * queued. An error ends the call, but earlier values are still sent, and `details.applied` counts them. `timeoutMs`
   * applies to each value.
   */
  sendMany(values: Iterable<In> | AsyncIterable<In>, options?: Deadline): Promise<void>;
  /**
   * Sends a value if that needs no waiting. Nothing is sent unless it returns `queued`. `full` means that other calls
   * are waiting, a queue is full, or this event-loop tick has already accepted a full queue's worth of values.
   *
   * @throws the same errors as `send`
   */
  trySend(value: In): "queued" | "full" | "offline";
}

/**
 * A consumer, read with `for await (const value of consumer)`. As with Node's streams, `break` closes it. Several loops
 * over one consumer share its values; to give each loop every value, open several consumers. `close` drops the unread
 * values, and ends all loops.
 *
 * Without a rule, a new consumer's `when.subscribed()` also waits up to a second for all producers that its node
 * already knows.
 */
export interface Consumer<Out> extends Handle, AsyncIterable<Out> {
  readonly isOnline: boolean;
  readonly producers: readonly Channel[];
  readonly when: StreamWhen;
  /**
   * Receives one value, and leaves the consumer open. Waits forever without `timeoutMs`. An abort loses no value.
   *
   * @throws `closed`, or the reason of the signal
   */
  receive(options?: Deadline): Promise<Out>;
  /**
   * Takes the next message without waiting, or returns `undefined` if none has arrived. Waiting `receive` calls and
   * loops are served first. Values arrive only between event-loop ticks, so polling in a synchronous loop never sees a
   * new one.
   *
   * @throws `closed`
   */
  tryReceive(): Message<Out> | undefined;
  /**
   * Iterates over the values, each with its producer and the number of values that were missed before it. `break`
   * closes the consumer, unless you pass `keepOpen`. An abort rejects with the reason of the signal, and leaves the
   * consumer open.
   */
  messages(options?: Wait & Options<{ keepOpen: boolean }>): AsyncIterable<Message<Out>>;
}

/** A value, with its origin. */
export type Message<Out> = {
  readonly value: Out;
  readonly from: PeerId;
  /**
   * Increases by one with each value from that producer that matches the consumer's criteria. The starting number is
   * arbitrary.
   */
  readonly sequence: number;
  /**
   * The number of values that this consumer missed just before this one, including invalid ones. Values from before the
   * producer admitted the consumer do not count, unless the consumer was already waiting for a new producer. Neither do
   * those that were sent after a minute without any consumer for these criteria.
   */
  readonly missed: number;
};
