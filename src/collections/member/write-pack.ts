import { queueMicrotask } from "../../env/index.ts";
import type { CallPacker, PackedCallers, Positioned } from "../../groups/index.ts";
import type { ByteWriter } from "../../wire/index.ts";
import type { Operation, RepeatEncoder, UnconditionalWrite, Write } from "../state/index.ts";
import type { Request } from "./access-types.ts";
import type { OpenWrite } from "./in-flight-writes.ts";

type Written = Positioned<unknown>;
type Resolve = (result: Written | Promise<Written>) => void;
type Values = Request<unknown>["values"];

/** A packed write whose first attempt failed. */
export interface FailedWrite {
  readonly operation: Operation;
  readonly values: Values;
  readonly call: number;
  /** What the application awaits. */
  readonly promise: Promise<Written>;
  readonly error: unknown;
}

export interface PackEvents {
  /** The calls from `first` to `last` were applied. */
  onApplied(first: number, last: number, beginUs: number): void;
  /** @returns what the call's promise follows */
  onFailed(pack: WritePack, write: FailedWrite): Promise<Written>;
  /** No call is left in the pack. */
  onEmpty(pack: WritePack): void;
}

/**
 * The first attempts of consecutive unconditional writes of one tick, such as `set`, `delete` and `increment`. Each is
 * a command with its own position and result. A write costs only its promise, its operation and its bytes, because
 * everything that a retry needs is built once it fails.
 */
export class WritePack implements PackedCallers {
  readonly beginUs: number;
  readonly timeoutMs: number;
  /** The pack's place among the open writes, once it has a call. */
  open: OpenWrite | undefined;
  readonly #events: PackEvents;
  readonly #first: number;
  readonly #encoder: RepeatEncoder;
  /** The command of the first call, without its operation. */
  readonly #command: Write;
  /** The call that is being added. */
  readonly #next: { -readonly [field in keyof UnconditionalWrite]: UnconditionalWrite[field] };
  readonly #operations: Operation[] = [];
  readonly #values: Values[] = [];
  readonly #promises: Promise<Written>[] = [];
  /** Undefined for a call that has left the pack. */
  readonly #resolves: (Resolve | undefined)[] = [];
  readonly #keepResolve = (resolve: Resolve): void => void this.#resolves.push(resolve);
  #openCount = 0;
  /** The results of consecutive calls that are not resolved yet, and the offset of the first. */
  #results: Written[] = [];
  #resultsFrom = 0;

  constructor(
    command: Write,
    operation: Operation,
    { beginUs, timeoutMs }: Pick<WritePack, "beginUs" | "timeoutMs">,
    encoder: RepeatEncoder,
    events: PackEvents,
  ) {
    const { call, settled, waitMs } = command;
    this.#command = command;
    this.#next = { call, settled, waitMs, wallMs: undefined, operation };
    this.#encoder = encoder;
    this.#first = command.call;
    this.beginUs = beginUs;
    this.timeoutMs = timeoutMs;
    this.#events = events;
  }

  /** The number that the next call must have. */
  get nextCall(): number {
    return this.#first + this.#operations.length;
  }
  /** The operations of the calls that have no result yet. */
  get operations(): readonly Operation[] {
    return this.#operations.filter((_, at) => this.#resolves[at] !== undefined);
  }

  /** Calls `visit` for each call that has no result yet. */
  forEachCall(visit: (call: number, request: Pick<Request<unknown>, "operations" | "values">) => void): void {
    for (const [at, operation] of this.#operations.entries())
      if (this.#resolves[at] !== undefined)
        visit(this.#first + at, { operations: [operation], values: this.#values[at] });
  }

  /** @returns undefined if the packer did not accept the call */
  add(
    packer: CallPacker,
    operation: Operation,
    values: Values,
    wallMs: number | undefined,
  ): Promise<Written> | undefined {
    const next = this.#next;
    next.call = this.nextCall;
    next.operation = operation;
    next.wallMs = wallMs;
    if (!packer.add(this, this.timeoutMs)) return undefined;
    const promise = new Promise(this.#keepResolve);
    this.#operations.push(operation);
    this.#values.push(values);
    this.#promises.push(promise);
    this.#openCount++;
    return promise;
  }

  writeNext(writer: ByteWriter): void {
    this.#encoder.write(writer, this.#next);
  }

  commandAt(at: number): Write {
    const call = this.#first + at;
    return { ...this.#command, call, first: call, operations: [this.#operations[at] as Operation] };
  }

  /**
   * Resolves the call in a microtask, like the calls that go through `execute`, so that all resolve in the order in
   * which they were applied.
   */
  onApplied(at: number, result: Written): void {
    if (this.#results.length === 0 || at !== this.#resultsFrom + this.#results.length) this.#resolveSoon(at);
    this.#results.push(result);
  }

  onFailed(at: number, error: unknown): void {
    const operation = this.#operations[at] as Operation;
    const promise = this.#promises[at] as Promise<Written>;
    const write = { operation, values: this.#values[at], call: this.#first + at, promise, error };
    queueMicrotask(() => this.#resolveOne(at, this.#events.onFailed(this, write)));
  }

  #resolveSoon(from: number): void {
    const results: Written[] = [];
    this.#results = results;
    this.#resultsFrom = from;
    queueMicrotask(() => this.#resolveAll(from, results));
  }

  #resolveAll(from: number, results: Written[]): void {
    this.#events.onApplied(this.#first + from, this.#first + from + results.length - 1, this.beginUs);
    for (let i = 0; i < results.length; i++) this.#resolveOne(from + i, results[i] as Written);
    results.length = 0;
  }

  #resolveOne(at: number, result: Written | Promise<Written>): void {
    (this.#resolves[at] as Resolve)(result);
    this.#resolves[at] = undefined;
    if (--this.#openCount === 0) this.#events.onEmpty(this);
  }
}
