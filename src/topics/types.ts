import type { AdmissionRule } from "../discovery/index.ts";
import type { Deadline, Handle, Options, Subscription } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";

/** The result of `defineTopic`. Publishers send values of type `In`, and subscribers receive `Out`. */
export interface TopicDefinition<In, Out = In> {
  readonly name: string;
  readonly "~topic"?: [(value: In) => void, Out];
}

/** The options of a topic on this node. */
export type TopicOptions = {
  /** The peers to exchange messages with, in both directions. Default: all. */
  readonly require?: AdmissionRule | undefined;
};

/** The options of one subscription. */
export type SubscribeOptions = {
  /** Ends the subscription. `subscribe`, or the loop that reads it, then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Limits only the wait for the peers to confirm, which takes at most a second. `subscribe` then rejects with
   * `timeout`.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * The maximum number of unread messages. Beyond that, or beyond 8 MiB, the oldest ones are dropped and counted as
   * missed. Default 1,024.
   */
  readonly maxQueued?: number | undefined;
};

/** Await it to know that the subscription is in place, or pass it straight to `for await`. */
export type Subscribing<Value> = Promise<Subscription<Value>> & AsyncIterable<Value>;

/** The topics of this node. */
export interface Topics {
  /**
   * Opens a topic, and connects to the other nodes that have opened it. A second call returns another handle to the
   * same topic.
   *
   * @throws `bad-option`
   * @throws `definition-conflict`: the topic is already open on this node with a different definition or options
   * @throws `too-large`: this node already has 256 topics and stream producers
   * @throws `closed`, also while the topic is still closing
   */
  open<In, Out>(topic: TopicDefinition<In, Out>, options?: TopicOptions): Topic<In, Out>;
}

/**
 * A handle to a topic. `close` ends its subscriptions, whose loops still get the unread messages. The last handle also
 * sends the queued messages for up to 5 seconds, even to nodes that it is still connecting to, and logs a warning if it
 * could not.
 *
 * `publish` waits in three cases, and later calls on that topic wait behind it:
 *
 * - A node's first call waits up to a second to learn the subscriptions of its peers.
 * - After 1,024 messages or 4 MiB in one turn of the event loop, it waits for the next turn.
 * - While the queue for a receiving node is half full, it waits for room, so a loop that awaits each call runs at the
 *   speed of the connection. A node that is paused, dead or slower than 4 MiB or 16,384 messages per half second costs
 *   one wait of half a second, and then loses messages until it keeps up again. Once 8,192 calls or 64 MiB are waiting,
 *   they go ahead, and a full queue drops its oldest messages.
 *
 * When a connection breaks, and again when that node returns or is given up, the next message has a `missed` of at
 * least 1, even if nothing was lost.
 */
export interface Topic<In, Out = In> extends Handle {
  /**
   * Subscribes to one channel, or to all channels with a prefix, and resolves when the peers have confirmed, or after a
   * second. Whatever this node or a confirmed peer publishes afterwards is delivered in order, or counted as missed.
   * Earlier messages are not replayed.
   *
   * @example
   * const messages = await chat.subscribe({ prefix: "room/" });
   * for await (const { channel, value } of messages) console.log(channel, value);
   *
   * @throws `bad-option`, `closed`, or the reason of the signal
   * @throws `overloaded`: the topic already has 250,000 subscriptions on this node
   */
  subscribe(
    channel: string | { readonly prefix: string },
    options?: SubscribeOptions & Options<{ lossNotices: false }>,
  ): Subscribing<TopicMessage<Out>>;
  /**
   * Subscribes like a plain `subscribe`. With `lossNotices`, it also yields a `TopicLoss` when messages may have been
   * lost, instead of waiting for the next message to say so.
   */
  subscribe(
    channel: string | { readonly prefix: string },
    options: SubscribeOptions & { readonly lossNotices: boolean },
  ): Subscribing<TopicMessage<Out> | TopicLoss>;
  /**
   * Publishes a value to the subscribers of a channel. Resolves when the value is queued, not when it has arrived, even
   * if the channel has no subscriber. It may wait for a slow node, within the limits that `Topic` describes.
   *
   * @example
   * await chat.publish("room/42", "hello");
   *
   * @throws `bad-option`, `schema-rejected`, `not-encodable`, `too-large`
   * @throws `overloaded`: 16,384 calls or 128 MiB are already waiting, because the caller does not await them
   * @throws `closed`, or the reason of the signal: the value was not queued
   */
  publish(channel: string, value: In, options?: Deadline): Promise<void>;
}

/** A published value, with its origin. */
export type TopicMessage<Out> = {
  readonly channel: string;
  /** All subscriptions on this node get the same object, so do not modify it. */
  readonly value: Out;
  readonly from: PeerId;
  /**
   * The number of messages from that publisher that this subscription missed just before this one. It also includes the
   * losses of other publishers that have sent nothing since. After a late confirmation or a broken link the number is
   * unknown, and counts as 1.
   */
  readonly missed: number;
};

/** A notice of lost messages, for a subscription with `lossNotices`. Unlike a message, it has no `channel`. */
export type TopicLoss = {
  readonly channel: undefined;
  readonly value: undefined;
  readonly from: undefined;
  readonly missed: number;
};
