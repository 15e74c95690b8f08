import {
  allowUnhandled,
  badOption,
  bindMethods,
  Closer,
  checkBoolean,
  checkFields,
  checkName,
  checkOptions,
  DEADLINE,
  type Deadline,
  type Env,
  isClosedOrAborted,
  kindOf,
  LIMITS,
  type Logger,
  limitWait,
  type MosaikError,
  mosaikError,
  orAborted,
  type Subscription,
  showAs,
} from "../env/index.ts";
import { checkCount } from "../matching/index.ts";
import type { Selector } from "./channel-index.ts";
import type { LocalTopic } from "./local-topic.ts";
import type { LocalSubscription } from "./subscriptions.ts";
import type { SubscribeOptions, Subscribing, Topic, TopicMessage } from "./types.ts";

type Given = SubscribeOptions & { readonly lossNotices?: boolean | undefined };

const QUEUED_MAX = 1_000_000;
const PUBLISH = { method: "topic.publish", outcome: "not-applied" } as const;
/** The usual channel, which is valid without the cost of `checkName`. */
const PLAIN_CHANNEL = new RegExp(`^[ -~]{1,${LIMITS.topicChannelBytesMax}}$`);

/** One of several handles of a topic. It checks the arguments, and owns the subscriptions that were made through it. */
export class TopicHandle<In, Out> implements Topic<In, Out> {
  readonly closed: Promise<MosaikError | undefined>;
  readonly #topic: LocalTopic;
  readonly #env: Env;
  readonly #logger: Logger;
  readonly #release: (signal: AbortSignal) => Promise<void>;
  readonly #closer: Closer;
  readonly #subscriptions = new Set<LocalSubscription>();
  #hasWarned = false;

  /** @param release - called when the handle is closed */
  constructor(
    topic: LocalTopic,
    { env, logger }: Readonly<{ env: Env; logger: Logger }>,
    release: (signal: AbortSignal) => Promise<void>,
  ) {
    this.#topic = topic;
    this.#env = env;
    this.#logger = logger;
    this.#release = release;
    this.#closer = new Closer(env);
    this.closed = this.#closer.closed;
    bindMethods(this);
    showAs(this, () => topic.inspect());
  }

  subscribe(channel: string | { readonly prefix: string }, options?: Given): Subscribing<TopicMessage<Out>> {
    const subscribing = this.#subscribe(channel, options) as Promise<Subscription<TopicMessage<Out>>>;
    const subscribed = allowUnhandled(subscribing, options?.signal, isClosedOrAborted);
    return Object.assign(subscribed, { [Symbol.asyncIterator]: messagesOf });
  }

  publish(channel: string, value: In, options?: Deadline): Promise<void> {
    try {
      if (typeof channel !== "string")
        throw badOption("channel", `must be a string, got ${kindOf(channel)}: write \`publish(channel, value)\``);
      checkChannel("channel", channel);
      if (options !== undefined) checkOptions(options, DEADLINE);
      this.#assertUsable(options?.signal);
      const waiting =
        options?.timeoutMs === undefined
          ? this.#topic.publish(channel, value, options?.signal)
          : limitWait(this.#env, PUBLISH, options, async (signal) => this.#topic.publish(channel, value, signal));
      return waiting === undefined ? Promise.resolve() : allowUnhandled(waiting, options?.signal);
    } catch (cause) {
      return allowUnhandled(Promise.reject(cause), options?.signal);
    }
  }

  close(options?: Deadline): Promise<void> {
    return this.#closer.close(options, () => {
      for (const subscription of this.#subscriptions) subscription.end();
      return this.#release(this.#closer.signal);
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #subscribe(channel: unknown, options: Given = {}): Promise<LocalSubscription> {
    const selector = selectorOf(channel);
    checkOptions(options, [...DEADLINE, "maxQueued", "lossNotices"]);
    const { signal, timeoutMs, lossNotices = false } = options;
    checkBoolean("lossNotices", lossNotices);
    const maxQueued = checkCount("maxQueued", options.maxQueued, LIMITS.streamQueuedMax, QUEUED_MAX);
    this.#assertUsable(signal);
    this.#warnOfWildcard(selector);
    const { subscription, confirmed } = this.#topic.subscribe({
      selector,
      maxQueued,
      lossNotices,
      signal,
      onEnd: this.#forget,
    });
    this.#subscriptions.add(subscription);
    try {
      await limitWait(this.#env, { method: "topic.subscribe" }, { timeoutMs }, (late) => orAborted(confirmed, late));
    } catch (error) {
      void subscription.close();
      throw error;
    }
    this.#assertUsable(signal);
    return subscription;
  }

  readonly #forget = (ended: LocalSubscription): void => void this.#subscriptions.delete(ended);

  #assertUsable(signal: AbortSignal | undefined): void {
    signal?.throwIfAborted();
    if (this.#closer.isClosing) throw mosaikError("closed", "the topic is closed", { outcome: "not-applied" });
  }

  /** A pattern from Redis would otherwise just receive nothing. */
  #warnOfWildcard({ name }: Selector): void {
    if (this.#hasWarned || !name.endsWith("*")) return;
    this.#hasWarned = true;
    const fix = 'to match many channels, subscribe to `{ prefix: "room:" }` instead of "room:*"';
    this.#logger.warn({ channel: name }, `\`*\` in a channel is not a wildcard; ${fix}`);
  }
}

/**
 * Not a generator, whose `return` would wait for the next message, and so would leak the subscription of a quiet
 * channel.
 */
function messagesOf<T>(this: Promise<Subscription<T>>): AsyncIterator<T> {
  let messages: AsyncIterator<T> | undefined;
  const open = async (): Promise<AsyncIterator<T>> => {
    const subscription = await this;
    messages ??= subscription[Symbol.asyncIterator]();
    return messages;
  };
  return {
    next: () => messages?.next() ?? open().then((opened) => opened.next()),
    return: async () => {
      await this.then(
        (subscription) => subscription.close(),
        () => {},
      );
      return { done: true, value: undefined };
    },
  };
}

/** @throws `bad-option` */
function selectorOf(channel: unknown): Selector {
  if (typeof channel === "string") return { name: checkChannel("channel", channel), isPrefix: false };
  if (Object(channel) !== channel || Array.isArray(channel))
    throw badOption("channel", `must be a string or \`{ prefix }\`, got ${kindOf(channel)}`);
  checkFields(channel, "channel", ["prefix"]);
  const prefix: unknown = Reflect.get(channel, "prefix");
  return { name: prefix === "" ? prefix : checkChannel("prefix", prefix), isPrefix: true };
}

/** @throws `bad-option` */
function checkChannel(option: string, name: unknown): string {
  if (typeof name !== "string" || !PLAIN_CHANNEL.test(name)) checkName(option, name, LIMITS.topicChannelBytesMax);
  return name as string;
}
