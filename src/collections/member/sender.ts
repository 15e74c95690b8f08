import { type Env, MosaikError, mosaikError, type Receipt, type Wait, withAnySignal } from "../../env/index.ts";
import { type Deadline, type Group, mayStayUnhandledIn, type Positioned, writeRefused } from "../../groups/index.ts";
import {
  type CallOutcome,
  type CollectionsMachine,
  type CollectionsState,
  DOUBTFUL_MAX,
  type Note,
  type Operation,
  SILENT_MS,
  stayInLine,
  type Write,
  type WriteAnswer,
} from "../state/index.ts";
import type { Request } from "./access.ts";
import { type Refused, refusalError } from "./refusals.ts";

/** The group hears each second of the calls that wait. */
const STAY_MS = 1_000;
/** How long to wait for a replica to take a snapshot. */
const RESTORED_MS = 1_000;
/** An attempt that takes longer is no measure for the next one. The leader may have been lost. */
const ATTEMPT_MS_MAX = 1_000;

/** A call keeps its place in the line for this part of its time. A turn that comes later might end without a result, and others would have waited for nothing. */
const WAIT_PART = 0.7;

export interface SenderOptions {
  readonly env: Env;
  readonly group: Pick<Group<CollectionsMachine>, "state" | "position" | "execute" | "outcomeOf">;
  /** The state that reads see. */
  readonly state: () => CollectionsState;
  /** The state of the replica. Undefined while it is being replaced. */
  readonly live: () => CollectionsState | undefined;
  /** Waits until `probe` returns a value. It is called after each change. What it throws rejects the wait. */
  readonly until: <T>(probe: () => T | undefined, wait: Wait) => Promise<T>;
}

/** A call that may have to be sent several times. */
interface RepeatedCall<R> {
  readonly first: number;
  readonly request: () => Request<R>;
  readonly beganUs: number;
  readonly endUs: number;
  /** It does not wait for its turn any longer. */
  readonly waitEndUs: number;
  readonly signal: AbortSignal | undefined;
}

/** What one command is made of. `resultOf`: the program may ask for its result later. */
type Attempt = Pick<Request<unknown>, "notes" | "operations"> & Partial<Pick<Request<unknown>, "resultOf" | "values">>;

/** What became of one command. */
type WriteOutcome = { readonly position: number } & ({ readonly answer: WriteAnswer } | Refused);

/** A call that ended without an answer. */
interface DoubtfulCall {
  readonly call: number;
  readonly resultOf: (answer: WriteAnswer) => unknown;
}

/** A doubtful call whose answer the program got later. It may ask again. */
interface AnsweredCall {
  readonly position: number;
  readonly answer: WriteAnswer;
  readonly resultOf: DoubtfulCall["resultOf"];
}

const NO_NOTES: readonly Note[] = [];

/** Sends the commands of this process, and tries again where others came first. */
export class Sender {
  /** The number by which the group knows this process. */
  readonly client: number;
  readonly #o: SenderOptions;
  readonly #mayStayUnhandled: ReturnType<typeof mayStayUnhandledIn>;
  #calls = 0;
  /** The outcomes of all calls up to this one are known, or doubtful. */
  #settled = 0;
  /** Later calls of which the same is true. */
  readonly #settledEarly = new Set<number>();
  readonly #doubtful = new Map<Receipt, DoubtfulCall>();
  readonly #answered = new Map<Receipt, AnsweredCall>();
  /** Calls that wait for their turn, by their first attempts, with the time at which they give up. */
  readonly #inLine = new Map<number, number>();
  /** The group need not hear of calls that wait before this time. */
  #stayUs = 0;

  constructor(options: SenderOptions) {
    this.#o = options;
    this.#mayStayUnhandled = mayStayUnhandledIn(options.group);
    this.client = 1 + Buffer.from(options.env.random.bytes(6)).readUIntBE(0, 6);
  }

  /**
   * See `Access.write`.
   *
   * Nearly all calls succeed at once. They cost one promise besides that of the group, since small writes come by the hundred thousand.
   */
  write<R>(request: () => Request<R>, { signal, timeoutMs }: Deadline, defaultMs: number): Promise<Positioned<R>> {
    const nowUs = this.#nowUs;
    const callMs = timeoutMs ?? defaultMs;
    const endUs = nowUs + callMs * 1_000;
    const waitMs = callMs * WAIT_PART;
    const first = ++this.#calls;
    try {
      const now = request();
      if (now.operations.length === 0 && (now.notes ?? NO_NOTES).length === 0) {
        this.#settle(first);
        return Promise.resolve({ position: this.#o.group.position, result: now.resultOf(true) });
      }
      const command = this.#command(now, first, first, false, waitMs);
      const outcome: Promise<Positioned<R>> = this.#o.group.execute(command, { signal, timeoutMs: callMs }).then(
        ({ position, result }) => {
          this.#settle(first);
          return { position, result: now.resultOf(result) };
        },
        (error: unknown) =>
          this.#goOn(
            { first, request, beganUs: nowUs, endUs, waitEndUs: nowUs + waitMs * 1_000, signal },
            now,
            error,
          ).catch((cause: unknown) => {
            // A program may not await the call. Node ends a process for a rejection that nobody handles.
            if (this.#mayStayUnhandled(cause, signal)) outcome.catch(ignore);
            throw cause;
          }),
      );
      return outcome;
    } catch (error) {
      this.#settle(first);
      const outcome = Promise.reject(error);
      if (this.#mayStayUnhandled(error, signal)) outcome.catch(ignore);
      return outcome;
    }
  }

  /**
   * As `Group.outcomeOf`, with the result that the call would have had. A command that was refused, since others had come first, counts as not applied:
   * its call is over, and does not try again.
   */
  async outcomeOf(receipt: Receipt, options: Deadline = {}): Promise<Positioned<unknown> | undefined> {
    const doubtful = this.#doubtful.get(receipt);
    const answered = this.#answered.get(receipt) ?? (await this.#fetchOutcome(receipt, doubtful, options));
    // If the wait fails, the group has to keep the answer.
    this.#doubtful.delete(receipt);
    if (answered === undefined) return undefined;
    if (doubtful !== undefined) keepLatest(this.#answered, receipt, answered);
    const { position, answer, resultOf } = answered;
    return { position, result: resultOf(answer) };
  }

  /**
   * @param doubtful - undefined: another process sent the command, or many calls were doubtful since. Then this process cannot tell a value from what it
   *   stands for
   * @throws `result-unavailable`
   */
  async #fetchOutcome(
    receipt: Receipt,
    doubtful: DoubtfulCall | undefined,
    options: Deadline,
  ): Promise<AnsweredCall | undefined> {
    let position: number;
    try {
      const outcome = await this.#o.group.outcomeOf(receipt, options);
      if (outcome === undefined) return undefined;
      const answer = outcome.result as WriteAnswer;
      const resultOf =
        doubtful?.resultOf ?? (typeof answer === "boolean" || typeof answer === "number" ? asItIs : undefined);
      if (answer !== undefined && resultOf !== undefined) return { position: outcome.position, answer, resultOf };
      position = outcome.position;
    } catch (error) {
      if (MosaikError.is(error, "command-rejected")) return undefined;
      if (!MosaikError.is(error, "result-unavailable")) throw error;
      position = error.details.position;
    }
    const kept = doubtful && (await this.#keptOutcome(doubtful.call, position, options));
    if (kept === undefined || "isLost" in kept) {
      throw mosaikError("result-unavailable", "the command was applied, and its result is not kept", {
        details: { position },
      });
    }
    return "answer" in kept ? { ...kept, resultOf: doubtful?.resultOf ?? asItIs } : undefined;
  }

  /** Decides what follows a first attempt that failed. */
  async #goOn<R>(call: RepeatedCall<R>, now: Request<R>, error: unknown): Promise<Positioned<R>> {
    const { first, request, endUs, signal } = call;
    let attempt = now;
    let beganUs = call.beganUs;
    let attemptUs = ATTEMPT_MS_MAX * 1_000;
    let outcome = await this.#outcomeAfter(error, attempt, first, this.#left(endUs, signal)).finally(() =>
      this.#settle(first),
    );
    for (let conflicts = 0; ; ) {
      if ("answer" in outcome) return { position: outcome.position, result: attempt.resultOf(outcome.answer) };
      const { reason } = outcome;
      if (attempt.otherwise !== undefined && (reason === "conflict" || reason === "lease-lost")) {
        return { position: outcome.position, result: attempt.otherwise.result };
      }
      if (reason === "conflict") conflicts++;
      else if (reason !== "in-line")
        throw refusalError(outcome, attempt.operations[0]?.collection ?? "", attempt.values);
      attemptUs = Math.min(attemptUs, this.#nowUs - beganUs);
      await this.#turn(call, attemptUs);
      attempt = request();
      beganUs = this.#nowUs;
      const waitMs = (call.waitEndUs - beganUs) / 1_000;
      outcome = await this.#send(attempt, first, conflicts > 0, this.#left(endUs, signal), waitMs);
    }
  }

  /** Sends operations that depend on nothing that was read, or none, which shows that this process lives. @returns the answer of the last one */
  async send(operations: readonly Operation[], options: Deadline): Promise<WriteAnswer> {
    const outcome = await this.#send({ operations }, this.#calls + 1, false, options);
    if ("answer" in outcome) return outcome.answer;
    throw refusalError(outcome, operations[0]?.collection ?? "");
  }

  /** Sends one command. */
  async #send(
    request: Attempt,
    first: number,
    isRepeated: boolean,
    options: Deadline,
    waitMs = Number.POSITIVE_INFINITY,
  ): Promise<WriteOutcome> {
    const call = ++this.#calls;
    try {
      const { position, result } = await this.#o.group.execute(
        this.#command(request, call, first, isRepeated, waitMs),
        options,
      );
      return { position, answer: result };
    } catch (error) {
      return await this.#outcomeAfter(error, request, call, options);
    } finally {
      this.#settle(call);
    }
  }

  #command(
    { notes = NO_NOTES, operations }: Attempt,
    call: number,
    first: number,
    isRepeated: boolean,
    waitMs: number,
  ): Write {
    const doubtful = this.#doubtful.size === 0 ? NO_CALLS : [...this.#doubtful.values()].map((one) => one.call);
    return {
      client: this.client,
      call,
      settled: this.#settled,
      doubtful,
      first,
      isRepeated,
      waitMs: shortWaitOf(waitMs),
      notes,
      operations,
    };
  }

  /** Calls end nearly in order. */
  #settle(call: number): void {
    if (call !== this.#settled + 1) {
      this.#settledEarly.add(call);
      return;
    }
    this.#settled = call;
    while (this.#settledEarly.size > 0 && this.#settledEarly.delete(this.#settled + 1)) this.#settled++;
  }

  /** What became of a command whose call failed. If the error says all that is known, it is thrown again. */
  async #outcomeAfter(
    error: unknown,
    { resultOf, values }: Attempt,
    call: number,
    options: Deadline,
  ): Promise<WriteOutcome> {
    // The group hands its command back, and the caller wants its own values.
    if (MosaikError.is(error, "not-allowed")) throw writeRefused(values ?? [], error.details.reason);
    if (resultOf !== undefined && MosaikError.is(error, "outcome-unknown")) {
      keepLatest(this.#doubtful, error.details.receipt, { call, resultOf });
    }
    const isRefused = MosaikError.is(error, "command-rejected");
    if (isRefused && error.details.reason !== "unknown") {
      return { position: this.#o.group.position, reason: error.details.reason, data: error.details.data };
    }
    if (!isRefused && !MosaikError.is(error, "result-unavailable")) throw error;
    const known = await this.#keptOutcome(call, isRefused ? 0 : error.details.position, options);
    if (known === undefined || "isLost" in known) throw error;
    return known;
  }

  /**
   * What the state says of a call. A replica that got it as a snapshot did not apply the command itself.
   *
   * @param position - the command had been applied there
   */
  async #keptOutcome(
    call: number,
    position: number,
    { signal, timeoutMs = RESTORED_MS }: Deadline,
  ): Promise<CallOutcome | undefined> {
    const state = await this.#within(timeoutMs, signal, () => {
      const live = this.#o.live();
      return live !== undefined && live.position >= position ? live : undefined;
    });
    return state?.clients.get(this.client)?.answers.get(call);
  }

  /** Waits until no other call is before this one. @param attemptUs - with less time left, a further attempt would end without an answer */
  async #turn({ first, endUs, waitEndUs, signal }: RepeatedCall<unknown>, attemptUs: number): Promise<void> {
    const lastUs = endUs - attemptUs;
    this.#inLine.set(first, waitEndUs);
    let hasTurn: true | undefined;
    try {
      while (this.#nowUs < lastUs) {
        hasTurn = await this.#within(Math.min(STAY_MS, (lastUs - this.#nowUs) / 1_000), signal, () => {
          const { line } = this.#o.state();
          return !line.has(this.client, first) || line.isFirst(this.client, first) || undefined;
        });
        if (hasTurn) return;
        void this.#stay();
      }
    } finally {
      this.#inLine.delete(first);
      // Otherwise the others would wait until the group misses the call.
      if (hasTurn === undefined && this.#o.live()?.line.has(this.client, first))
        this.send([stayInLine(first, 0)], { timeoutMs: STAY_MS }).catch(ignore);
    }
    const text = "others write the same keys, and no time is left for another attempt; the call had no effect";
    throw mosaikError("overloaded", text, { outcome: "not-applied", hidden: { rejected: [] } });
  }

  /** Tells the group which calls of this process still wait. One command does so for all of them. */
  async #stay(): Promise<void> {
    const nowUs = this.#nowUs;
    if (nowUs < this.#stayUs) return;
    this.#stayUs = nowUs + (STAY_MS * 1_000) / 2;
    const waiting = [...this.#inLine].filter(([, waitEndUs]) => waitEndUs > nowUs);
    const operations = waiting.map(([first, waitEndUs]) => stayInLine(first, Math.ceil((waitEndUs - nowUs) / 1_000)));
    // If it fails, the next second tries again.
    if (operations.length > 0) await this.send(operations, { timeoutMs: STAY_MS }).catch(ignore);
  }

  /** Waits for a value, and returns undefined if there is none within this time. */
  async #within<T>(ms: number, signal: AbortSignal | undefined, probe: () => T | undefined): Promise<T | undefined> {
    const late = new AbortController();
    const timer = this.#o.env.after(Math.max(1, ms), () => late.abort(late));
    try {
      return await withAnySignal([signal, late.signal], (either) => this.#o.until(probe, { signal: either }));
    } catch (cause) {
      if (cause !== late) throw cause;
      return undefined;
    } finally {
      timer.cancel();
    }
  }

  #left(endUs: number, signal: AbortSignal | undefined): Deadline {
    return { signal, timeoutMs: Math.max(1, (endUs - this.#nowUs) / 1_000) };
  }

  get #nowUs(): number {
    return this.#o.env.clock.monotonicUs();
  }
}

const NO_CALLS: readonly number[] = [];
const asItIs = (answer: WriteAnswer): unknown => answer;

/** The group drops the place of a silent call after `SILENT_MS` in any case, so it need not know a longer time. */
function shortWaitOf(waitMs: number): number | undefined {
  return waitMs < SILENT_MS ? Math.max(1, Math.ceil(waitMs)) : undefined;
}

/** Adds an item, and drops the oldest one if there are too many. */
function keepLatest<T>(items: Map<Receipt, T>, receipt: Receipt, item: T): void {
  items.set(receipt, item);
  if (items.size > DOUBTFUL_MAX) items.delete(items.keys().next().value as Receipt);
}

function ignore(): void {}
