import { afterItems, atEndOfTurn, badOption, checkTimeout, kindOf, orAborted, type Timer } from "../../env/index.ts";
import type { Positioned } from "../../groups/index.ts";
import type { LeaseOptions, Written } from "../options.ts";
import type { Operation, WriteAnswer } from "../state/index.ts";
import type { Access } from "./access-types.ts";
import { checkMethodOptions, encodedBytesMax, leasePreconditionsOf, type Method } from "./write-helpers.ts";

/** The size of one command. Other commands get through between two of them. */
const OPERATIONS_MAX = 4_096;
export const BATCH_BYTES_MAX = 262_144;
/** How long an item of a slow source waits for more items. */
const FLUSH_MS = 20;
/**
 * The proposer, the link and the connection each send at the end of a turn. Encoding the next batch before that would
 * delay the command.
 */
const TURNS_TO_SEND = 4;

/**
 * Sends one batch, in any number of commands.
 *
 * @param onApplied - called with the number of items that each has written
 */
export type SendBatch = (
  operations: readonly Operation[],
  values: readonly unknown[],
  onApplied: (count: number) => void,
) => Written<WriteAnswer>;

/**
 * Writes many items, or an endless source, in order and in batches. The next batch is sent once the previous one is
 * applied.
 *
 * @param prepare - runs once the options are checked, and returns the function that encodes an item
 * @param resultOf - gets the answer to the last item, or `true` if there was none
 * @param send - default: one command for each batch. With it, the next batch of a synchronous source is encoded while
 * one is in flight
 */
export function sendMany<T, R>(
  access: Access,
  method: Method,
  items: Iterable<T> | AsyncIterable<T>,
  options: LeaseOptions,
  prepare: () => (item: T) => Operation,
  resultOf: (answer: WriteAnswer) => R,
  send?: SendBatch,
): Written<R> {
  access.assertAlone(method.name);
  const work = async (): Written<R> => {
    checkMethodOptions(method, options);
    // A string is iterable too, but no caller means its characters.
    if (Object(items) !== items || !(Symbol.iterator in items || Symbol.asyncIterator in items))
      throw badOption("items", `must be an array or another iterable of items, got ${kindOf(items)}`);
    const batch = new Batch(access, options, send);
    try {
      const { position, result } = await drain(items, batch, prepare(), options.signal);
      return { position, result: resultOf(result) };
    } catch (error) {
      throw afterItems(batch.applied, error, options.signal);
    }
  };
  return access.allowUnhandled(work(), options ?? {});
}

/** The signal also ends the wait for an item. After any failure the source is closed. */
async function drain<T>(
  items: Iterable<T> | AsyncIterable<T>,
  batch: Batch,
  operationOf: (item: T) => Operation,
  signal: AbortSignal | undefined,
): Written<WriteAnswer> {
  signal?.throwIfAborted();
  const isAsync = Symbol.asyncIterator in items;
  const source = isAsync ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  try {
    for (;;) {
      const next = source.next();
      const { done, value } = isAsync
        ? await batch.flushWhile(orAborted(Promise.resolve(next), signal))
        : (next as IteratorResult<T>);
      if (done === true) break;
      const operation = operationOf(value);
      const bytes = encodedBytesMax(operation);
      if (!batch.hasRoomFor(bytes)) await (isAsync ? batch.send() : batch.sendAndContinue());
      batch.add(operation, value, bytes);
    }
  } catch (error) {
    // Not awaited, because a source that is blocked would block the caller too.
    void Promise.resolve(source.return?.()).catch(() => {});
    // The error must say how many items were applied.
    if (batch.inFlight !== undefined) await batch.inFlight;
    throw error;
  } finally {
    batch.stopTimer();
  }
  // Sent in the same step as the last item, so a later call cannot overtake a source that fits one batch.
  return batch.finish();
}

/** The operations that have not been sent yet. */
class Batch {
  /** How many items earlier batches have written. */
  applied = 0;
  inFlight: Written<WriteAnswer> | undefined;
  readonly #overlaps: boolean;
  readonly #access: Access;
  readonly #send: SendBatch;
  #operations: Operation[] = [];
  #values: unknown[] = [];
  #bytes = 0;
  #timer: Timer | undefined;
  #due: Promise<undefined> | undefined;
  #written: Positioned<WriteAnswer> | undefined;

  constructor(access: Access, options: LeaseOptions, send: SendBatch | undefined) {
    const { signal, timeoutMs } = options;
    // An empty source sends no command, whose options would be checked.
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    const preconditions = leasePreconditionsOf(access, options);
    this.#access = access;
    this.#overlaps = send !== undefined;
    this.#send =
      send ??
      (async (operations, values, onApplied) => {
        const request = { operations, preconditions, values, resultOf: (answer: WriteAnswer) => answer };
        const written = await access.write(() => request, { signal, timeoutMs });
        onApplied(operations.length);
        return written;
      });
  }

  hasRoomFor(bytes: number): boolean {
    const { length } = this.#operations;
    return length === 0 || (length < OPERATIONS_MAX && this.#bytes + bytes <= BATCH_BYTES_MAX);
  }

  add(operation: Operation, value: unknown, bytes: number): void {
    this.#operations.push(operation);
    this.#values.push(value);
    this.#bytes += bytes;
  }

  /** Waits for the source's next item, and sends the batch if it becomes due first. */
  async flushWhile<T extends object>(next: Promise<T>): Promise<T> {
    if (this.#operations.length === 0) return next;
    this.#due ??= new Promise((resolve) => {
      this.#timer = this.#access.env.after(FLUSH_MS, () => resolve(undefined));
    });
    if ((await Promise.race([this.#due, next])) === undefined) await this.send();
    return next;
  }

  async send(): Written<WriteAnswer> {
    const sending = this.#send(this.#operations, this.#values, (count) => {
      this.applied += count;
    });
    this.stopTimer();
    this.#operations = [];
    this.#values = [];
    this.#bytes = 0;
    this.#written = await sending;
    return this.#written;
  }

  /** Sends the batch once the previous one is applied. */
  async sendAndContinue(): Promise<unknown> {
    if (!this.#overlaps) return this.send();
    if (this.inFlight !== undefined) await this.inFlight;
    this.inFlight = this.send();
    this.inFlight.catch(() => {});
    for (let turn = 0; turn < TURNS_TO_SEND; turn++) await new Promise<void>(atEndOfTurn);
    return undefined;
  }

  async finish(): Written<WriteAnswer> {
    if (this.inFlight !== undefined) await this.inFlight;
    return this.#operations.length > 0 || this.#written === undefined ? this.send() : this.#written;
  }

  stopTimer(): void {
    this.#timer?.cancel();
    this.#due = undefined;
  }
}
