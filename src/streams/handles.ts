import {
  afterItems,
  allowUnhandled,
  badOption,
  bindMethods,
  Closer,
  checkOptions,
  checkTimeout,
  DEADLINE,
  type Deadline,
  type Env,
  fieldsOf,
  limitWait,
  type MosaikError,
  mosaikError,
  OpenWaits,
  orAborted,
  requireCalls,
  type Wait,
  whenAborted,
} from "../env/index.ts";
import { COUNT_FIELDS, type OnlineState } from "../matching/index.ts";
import { type SendTrace, type Span, sendTracer } from "../tracing/index.ts";
import type { LocalConsumer } from "./consumer.ts";
import type { LocalProducer } from "./producer.ts";
import type { CheckedValue, Hold, ProducerCallbacks } from "./producer-value-functions.ts";
import type { Channel, Consumer, Message, Producer, StreamWhen } from "./types.ts";

const COUNT = [...DEADLINE, ...COUNT_FIELDS];
const SEND = { method: "producer.send", outcome: "not-applied" } as const;

type Host = Readonly<{ env: Env }>;

/** The producer or consumer behind a handle. It ends automatically when its network closes. */
interface HandleOwner {
  readonly closed: Promise<MosaikError | undefined>;
  readonly onlineState: OnlineState;
}

/**
 * The common part of both handles: `close`, `closed` and `when`. A handle ends when it is closed, or when the producer
 * or consumer behind it ends. All waits of the handle end with it.
 */
abstract class HandleBase {
  readonly closed: Promise<MosaikError | undefined>;
  readonly when: StreamWhen;
  protected readonly waits = new OpenWaits();
  protected readonly env: Env;
  readonly #onlineState: OnlineState;
  readonly #role: string;
  readonly #closer: Closer;

  constructor(whole: HandleOwner, role: "producer" | "consumer", { env }: Host) {
    this.env = env;
    this.#role = role;
    this.#onlineState = whole.onlineState;
    const { when } = whole.onlineState;
    this.when = requireCalls({
      online: (options) => this.call("when.online", options, (signal) => this.#runWait(signal, when.online)),
      offline: (options) => this.call("when.offline", options, (signal) => this.#untilOrClosed(signal, when.offline)),
      subscribed: (rule) =>
        this.call(
          "when.subscribed",
          rule,
          (signal) => this.#runWait(signal, (wait) => when.subscribed(withoutTimeout({ ...rule, ...wait }))),
          COUNT,
        ),
      unsubscribed: (rule) =>
        this.call(
          "when.unsubscribed",
          rule,
          (signal) => this.#untilOrClosed(signal, (wait) => when.unsubscribed(withoutTimeout({ ...rule, ...wait }))),
          COUNT,
        ),
    });
    this.#closer = new Closer(env);
    this.closed = this.#closer.closed;
    this.#closer.follow(whole.closed, (cause) => {
      this.#closer.onEnded(cause);
      this.waits.endAll(cause ?? this.closedError());
    });
  }

  get isOnline(): boolean {
    return !this.isClosed && this.#onlineState.isOnline;
  }
  get isClosed(): boolean {
    return this.#closer.isClosing;
  }

  close(options?: Deadline): Promise<void> {
    return this.#closer.close(options, () => {
      this.waits.endAll(this.closedError());
      return this.end(this.#closer.signal);
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Checks the options of a call and runs it within its `timeoutMs`. The work starts synchronously, and every error
   * becomes a rejection.
   */
  protected call<T>(
    method: string,
    options: Deadline | undefined,
    work: (signal: AbortSignal | undefined) => Promise<T>,
    known?: readonly string[],
  ): Promise<T> {
    const run = async (): Promise<T> => {
      this.checkOptions(options, known);
      return limitWait(this.env, { method: `${this.#role}.${method}` }, options, work);
    };
    return allowUnhandled(run(), options?.signal);
  }

  /** @throws `bad-option` */
  protected checkOptions(options: Deadline | undefined, known: readonly string[] = DEADLINE): void {
    if (options === undefined) return;
    if (Object(options) !== options)
      throw badOption("options", `must be an object with any of these fields: ${known.join(", ")}`);
    checkOptions(options as unknown, known);
    if (known === DEADLINE && options.timeoutMs !== undefined) checkTimeout(options.timeoutMs);
  }

  protected abstract end(signal: AbortSignal | undefined): Promise<void>;
  /** The error for calls after the end, and for waits that the end interrupts. */
  protected abstract closedError(): MosaikError;

  #runWait(signal: AbortSignal | undefined, wait: (wait: Wait) => Promise<void>): Promise<void> {
    return this.waits.run(signal, (either) => wait({ signal: either }));
  }

  /** A closed handle is offline and has no peers, so the end of the handle resolves this wait. */
  async #untilOrClosed(signal: AbortSignal | undefined, wait: (wait: Wait) => Promise<void>): Promise<void> {
    try {
      await this.#runWait(signal, wait);
    } catch (cause) {
      if (cause !== this.waits.reason) throw cause;
    }
  }
}

/** One of several handles of a producer. After its own `close` it rejects values, even if other handles are open. */
export class ProducerHandle<In> extends HandleBase implements Producer<In> {
  readonly #node: LocalProducer;
  readonly #functions: ProducerCallbacks;
  readonly #release: (signal: AbortSignal | undefined) => Promise<void>;

  /** @param release - called when the handle is closed */
  constructor(
    node: LocalProducer,
    host: Host,
    functions: ProducerCallbacks,
    release: (signal: AbortSignal | undefined) => Promise<void>,
  ) {
    super(node, "producer", host);
    this.#node = node;
    this.#functions = functions;
    this.#release = release;
    bindMethods(this);
  }

  get consumers(): readonly Channel[] {
    return this.#node.channels;
  }

  send(value: In, options?: Deadline): Promise<void> {
    return sendTracer.isActive ? this.#traceSend(value, options) : this.#sendOne(value, options);
  }

  sendMany(values: Iterable<In> | AsyncIterable<In>, options?: Deadline): Promise<void> {
    const run = async (): Promise<void> => {
      this.checkOptions(options);
      const limits = { ...options };
      return sendTracer.isActive ? this.#traceSendMany(values, limits) : this.#sendMany(values, limits);
    };
    return allowUnhandled(run(), options?.signal);
  }

  trySend(value: In): "queued" | "full" | "offline" {
    return sendTracer.isActive ? this.#traceTrySend(value) : this.#trySend(value);
  }

  #traceSend(value: In, options: Deadline | undefined): Promise<void> {
    return sendTracer.trace({ stream: this.#node.name, count: 0 }, (span) => this.#sendOne(value, options, span));
  }

  #traceSendMany(values: Iterable<In> | AsyncIterable<In>, limits: Deadline): Promise<void> {
    return sendTracer.trace({ stream: this.#node.name, count: 0 }, (span) => {
      const sending = this.#sendMany(values, limits, span);
      sending.then(span.succeed, span.fail);
      return sending;
    });
  }

  #traceTrySend(value: In): "queued" | "full" | "offline" {
    return sendTracer.trace({ stream: this.#node.name, count: 0 }, (span) => {
      const outcome = this.#trySend(value, span);
      span.succeed();
      return outcome;
    });
  }

  #sendOne(value: In, options: Deadline | undefined, span?: Span<SendTrace>): Promise<void> {
    try {
      this.checkOptions(options);
      const waiting = this.#queueOrWait(value, options, this.#functions.keep, span);
      if (waiting !== undefined) {
        if (span !== undefined) waiting.then(span.succeed, span.fail);
        return allowUnhandled(waiting, options?.signal);
      }
      // Most values are queued immediately, and need no wait that can be aborted.
      span?.succeed();
      return Promise.resolve();
    } catch (cause) {
      span?.fail(cause);
      return allowUnhandled(Promise.reject(cause), options?.signal);
    }
  }

  #check(value: In): CheckedValue {
    this.#assertOpen();
    return this.#functions.check(value);
  }

  #trySend(value: In, span?: Span<SendTrace>, checked = this.#check(value)): "queued" | "full" | "offline" {
    const outcome = this.#node.trySend(value, checked);
    if (span !== undefined && outcome === "queued") span.message.count++;
    return outcome;
  }

  async #sendMany(values: Iterable<In> | AsyncIterable<In>, limits: Deadline, span?: Span<SendTrace>): Promise<void> {
    const kinds = Object(values) as object;
    // The next value is requested only after this one is queued, so the caller has no reason to change this one before.
    // No copy is needed.
    const { borrow } = this.#functions;
    if (!(Symbol.iterator in kinds || Symbol.asyncIterator in kinds))
      throw badOption("values", "must be an iterable, such as an array; use `send` for a single value");
    let queued = 0;
    try {
      if (Symbol.asyncIterator in kinds) {
        return await this.waits.run(limits.signal, async (either) => {
          const each = { ...limits, signal: either };
          for await (const value of untilAborted(values as AsyncIterable<In>, either)) {
            await this.#queueOrWait(value, each, borrow, span);
            queued++;
          }
        });
      }
      // Most values are queued immediately, so the loop awaits only when the tick's budget is spent or a queue is full.
      for (const value of values as Iterable<In>) {
        const waiting = this.#queueOrWait(value, limits, borrow, span);
        if (waiting !== undefined) await waiting;
        queued++;
      }
    } catch (error) {
      throw afterItems(queued, error, limits.signal);
    }
  }

  protected end(signal: AbortSignal | undefined): Promise<void> {
    return this.#release(signal);
  }

  protected closedError(): MosaikError {
    return mosaikError("closed", `the producer of \`${this.#node.name}\` is closed`, { outcome: "not-applied" });
  }

  /** Returns undefined if the value was queued immediately. */
  #queueOrWait(
    value: In,
    limits: Deadline | undefined,
    hold: Hold,
    span: Span<SendTrace> | undefined,
  ): Promise<void> | undefined {
    limits?.signal?.throwIfAborted();
    const checked = this.#check(value);
    // Only a value that waits has to be notified when the handle is closed.
    if (this.#trySend(value, span, checked) === "queued") return undefined;
    const waiting = limitWait(this.env, SEND, limits, (signal) =>
      this.waits.run(signal, (either) => this.#node.sendLater(value, () => hold(value, checked), either)),
    );
    // The caller handles a rejection.
    if (span !== undefined) waiting.then(() => span.message.count++).catch(() => {});
    return waiting;
  }

  #assertOpen(): void {
    if (this.isClosed) throw this.closedError();
  }
}

export class ConsumerHandle<Out> extends HandleBase implements Consumer<Out> {
  readonly #node: LocalConsumer;
  readonly #release: () => Promise<void>;

  constructor(node: LocalConsumer, host: Host, release: () => Promise<void>) {
    super(node, "consumer", host);
    this.#node = node;
    this.#release = release;
    bindMethods(this);
  }

  get producers(): readonly Channel[] {
    return this.#node.channels;
  }

  receive(options?: Deadline): Promise<Out> {
    // A value that has arrived already needs no wait.
    const here = options === undefined ? this.#node.inbox.take() : undefined;
    if (here !== undefined) return Promise.resolve(here.value as Out);
    return this.call("receive", options, async (signal) => {
      const message = await this.#node.inbox.read(signal);
      if (message === undefined) throw this.closedError();
      return message.value as Out;
    });
  }

  tryReceive(): Message<Out> | undefined {
    if (this.isClosed || this.#node.onlineState.isClosed) throw this.closedError();
    return this.#node.inbox.take() as Message<Out> | undefined;
  }

  messages(options: Wait & { readonly keepOpen?: boolean | undefined } = {}): AsyncIterable<Message<Out>> {
    this.checkOptions(options, fieldsOf<typeof options>()(["signal", "keepOpen"]));
    const { signal, keepOpen = false } = options;
    return { [Symbol.asyncIterator]: () => this.#makeIterator((message) => message as Message<Out>, signal, keepOpen) };
  }

  [Symbol.asyncIterator](): AsyncIterator<Out, void> {
    return this.#makeIterator((message) => message.value as Out, undefined, false);
  }

  protected end(): Promise<void> {
    return this.#release();
  }

  protected closedError(): MosaikError {
    return mosaikError("closed", `the consumer of \`${this.#node.name}\` is closed`);
  }

  #makeIterator<T>(
    pick: (message: Message<unknown>) => T,
    signal: AbortSignal | undefined,
    keepOpen: boolean,
  ): AsyncIterator<T, void> {
    const { inbox } = this.#node;
    const owner = {};
    let isDone = false;
    const resultOf = (message: Message<unknown> | undefined): IteratorResult<T, void> =>
      message === undefined ? { done: true, value: undefined } : { done: false, value: pick(message) };
    return {
      next: () => {
        if (isDone) return Promise.resolve(resultOf(undefined));
        // A value that has arrived already needs no wait.
        const message = signal?.aborted === true ? undefined : inbox.take();
        if (message !== undefined) return Promise.resolve(resultOf(message));
        const reading = inbox.read(signal, owner).then(resultOf);
        return signal === undefined ? reading : allowUnhandled(reading, signal);
      },
      return: async () => {
        isDone = true;
        // A read that still waits would take a value that is then lost.
        inbox.endReads(owner);
        if (!keepOpen) await this.close();
        return { done: true, value: undefined };
      },
    };
  }
}

/** Passes on the values until `signal` aborts, even if the iterator does not answer then. */
function untilAborted<T>(values: AsyncIterable<T>, signal: AbortSignal): AsyncIterable<T> {
  const iterator = values[Symbol.asyncIterator]();
  const leave = async (): Promise<void> => void (await iterator.return?.());
  return {
    [Symbol.asyncIterator]: () => ({
      next: async () => {
        signal.throwIfAborted();
        // An idle iterator may answer neither `next` nor `return`, so this is not awaited.
        const endListening = whenAborted(signal, () => void leave().catch(() => {}));
        try {
          return await orAborted(iterator.next(), signal);
        } finally {
          endListening();
        }
      },
      return: async () => {
        const left = leave();
        left.catch(() => {});
        await orAborted(left, signal);
        return { done: true, value: undefined };
      },
    }),
  };
}

function withoutTimeout<T extends Deadline>({ timeoutMs: _, ...rule }: T): Omit<T, "timeoutMs"> {
  return rule;
}
