import { inspect, isDeepStrictEqual } from "node:util";
import { isRejection, type Options, onOtherHost, realEnv, SeededRandom } from "../env/index.ts";
import {
  type AnyMachine,
  type CommandOf,
  type CommandOutcome,
  copyIfPossible,
  copyOf,
  PlainStateBuilder,
  type QueryOf,
  ResultCountError,
  runtimeOf,
} from "../groups/index.ts";
import { differenceOf, oneLine } from "./describe-difference.ts";
import { emittedSince } from "./history-values.ts";
import { LocalLog, type LoggedCommand, MachineCopy } from "./machine-copy.ts";
import { checkRunOptions, type Generate } from "./run-options.ts";
import { type SnapshotReading, startReading } from "./snapshot-reading.ts";

const RUNS = 500;
/** Commands that the first copy runs before the second one runs them, so that their clocks differ. */
const ROUND = 25;
const STEP_MS_MAX = 60_000;
/** Commands are run again through `applyBatch` once for each of these maximum batch sizes. */
const BATCH_SIZES_MAX = [2, 8, 64];
/** Only the first commands are run again, because each batch that throws replays all earlier ones. */
const BATCHED_RUNS_MAX = 500;
/** The number of queries that both copies answer right after the restore. */
const QUERIES_AFTER_RESTORE = 25;
/** How many commands run between two chunks of a concurrent snapshot. */
const COMMANDS_PER_CHUNK = 10;

/** A query, and the first copy's result. */
interface Reading {
  readonly query: unknown;
  readonly result: unknown;
}

/** A command, and its effect on the first copy. */
interface Step {
  readonly number: number;
  readonly command: unknown;
  readonly logged: LoggedCommand;
  readonly result: unknown;
  readonly emitted: object | undefined;
  readonly timers: object | undefined;
  readonly state: readonly Uint8Array[] | undefined;
  readonly reading?: Reading | undefined;
}

/**
 * Checks that a state machine is deterministic: runs random commands on two replicas, and compares results and states
 * after each. Halfway through, one replica is restored from a snapshot. Both get the same commands, group times and
 * `context.random`, but different system clocks, time zones, default locales and platform random numbers.
 *
 * @example
 * checkMachine(machine, { commands: (random) => ({ add: Math.floor(random() * 10) }), queries: () => "value" });
 *
 * @param machine - with `batchAcrossCalls`, the first 500 commands also run through `applyBatch`, which must match
 * `apply`. That skips batches that throw or read `Math.random`, or `Date` across different times, and ignores the order
 * of snapshot chunks unless there is a `sync`. With `concurrentSnapshots`, snapshots are read while commands run
 * @param options.commands - generates a command; `random` returns numbers in [0, 1)
 * @param options.queries - generates a query, which both replicas answer after each command. Only this reveals a field
 * that `snapshot` omits, or a query that changes the state. Leave out queries that read the clock, because they see the
 * real time
 * @param options.runs - the number of commands. Default: 500
 * @param options.seed - the same seed produces the same commands. Default: 1
 * @throws an error that names the first command that had different effects on the replicas, threw anything other than a
 * `Rejection`, or was rejected after changing the state; `bad-option`
 */
export function checkMachine<Definition extends AnyMachine, Name extends string = never>(
  machine: Definition,
  // `Name` keeps the compiler from widening `() => "value"` to a function that returns any string.
  options: Options<{
    runs: number;
    seed: number;
    queries: (random: () => number) => QueryOf<Definition> | (Name & QueryOf<Definition>);
  }> & {
    commands(random: () => number): CommandOf<Definition>;
  },
): void {
  const { runs = RUNS, seed, commands, queries } = checkRunOptions(options);
  new MachineCheck(machine, seed, (random) => commands(random), queries).run(runs);
}

class MachineCheck {
  readonly #machine: AnyMachine;
  readonly #batched: LoggedCommand[] = [];
  /** The batches without a rejected command, and what `applyBatch` threw for them. */
  readonly #batches = { count: 0, thrown: [] as unknown[] };
  readonly #seed: number;
  readonly #random: SeededRandom;
  readonly #log: LocalLog;
  readonly #first: MachineCopy;
  readonly #second: MachineCopy;
  readonly #make: Generate;
  readonly #makeQuery: Generate | undefined;
  /** A separate generator, so that `queries` does not change the commands of a seed. */
  readonly #queryRandom: SeededRandom;
  #state: readonly Uint8Array[] | undefined;

  constructor(machine: AnyMachine, seed: number, make: Generate, makeQuery: Generate | undefined) {
    this.#machine = machine;
    this.#seed = seed;
    this.#random = new SeededRandom(seed, "check-machine");
    this.#log = new LocalLog(machine, seed, this.#random.below(2 ** 32) * 1_000);
    this.#first = onOtherHost("east", () => new MachineCopy(machine));
    this.#second = onOtherHost("west", () => new MachineCopy(machine));
    this.#make = make;
    this.#makeQuery = makeQuery;
    this.#queryRandom = new SeededRandom(seed, "check-machine", "queries");
  }

  run(runs: number): void {
    this.#state = this.#first.snapshot();
    this.#assertSameState(this.#state, this.#second.snapshot(), "the initial state differs between two replicas");
    const half = Math.ceil(runs / 2);
    for (let done = 0; done < runs; ) {
      // Rounds end half-way, where the copy is restored.
      const count = Math.min(ROUND, (done < half ? half : runs) - done);
      const steps = onOtherHost("east", () => this.#runRound(done, count));
      nextMillisecond();
      done += count;
      onOtherHost("west", () => {
        for (const step of steps) this.#replayOnSecondCopy(step);
        if (done === half) this.#checkSnapshotRestore(done);
      });
    }
    this.#checkBatchesDuringSnapshots();
    if (runtimeOf(this.#machine).batchAcrossCalls !== true) return;
    for (const sizeMax of BATCH_SIZES_MAX) this.#checkBatchingMatchesSingle(sizeMax);
    const { count, thrown } = this.#batches;
    if (count > 0 && thrown.length === count)
      throw this.#errorWithSeed(
        `\`applyBatch\` threw for every batch that \`apply\` accepts: ${inspect(thrown[0])}`,
        thrown[0],
      );
  }

  #runRound(done: number, count: number): Step[] {
    const reading = startReading(this.#first);
    const steps = Array.from({ length: count }, (_, at) => {
      if (at % COMMANDS_PER_CHUNK === COMMANDS_PER_CHUNK - 1) reading?.readChunk();
      return this.#runRandomCommand(done + at + 1);
    });
    this.#checkReading(reading, `commands ${done + 1} to ${done + count}`);
    return steps;
  }

  /** `executeMany` reaches `applyBatch` without `batchAcrossCalls` too. */
  #checkBatchesDuringSnapshots(): void {
    if (!this.#first.hasConcurrentBatches) return;
    const copy = new MachineCopy(this.#machine);
    for (let done = 0; done < this.#batched.length; done += COMMANDS_PER_CHUNK) {
      const reading = startReading(copy);
      const batch = asOneCall(this.#batched.slice(done, done + COMMANDS_PER_CHUNK));
      copy.applyBatch(batch, resultOf, () => {});
      this.#checkReading(reading, `\`applyBatch\` for commands ${done + 1} to ${done + batch.length}`);
    }
  }

  /** Reads the rest of a snapshot, which must show none of the commands that have run meanwhile. */
  #checkReading(reading: SnapshotReading | undefined, commands: string): void {
    if (reading === undefined) return;
    if (reading.refusal !== undefined)
      throw this.#errorWithSeed(`\`concurrentSnapshots\` has no effect before ${commands}, because ${reading.refusal}`);
    const what = `with \`concurrentSnapshots\`, ${reading.rule}, but ${commands} changed an earlier snapshot`;
    this.#assertSameState(reading.expected, reading.finish(), what);
  }

  #checkBatchingMatchesSingle(sizeMax: number): void {
    const [single, batching] = [new MachineCopy(this.#machine), new MachineCopy(this.#machine)];
    // Like a group's own comparison, this one ignores the order of chunks. Only a custom sync depends on it.
    const stateOf = (copy: MachineCopy) =>
      runtimeOf(this.#machine).sync === undefined ? copy.snapshot()?.toSorted(Buffer.compare) : copy.snapshot();
    for (let done = 0; done < this.#batched.length; ) {
      const next = this.#batched.slice(done, done + 1 + this.#random.below(sizeMax));
      const batch = this.#random.below(2) === 0 ? next : asOneCall(next);
      const which = `commands ${done + 1} to ${done + batch.length}`;
      done += batch.length;
      const types = new Set<CommandOutcome["type"]>();
      const expected = batch.map((command) => {
        const outcome = single.apply(command);
        types.add(outcome.type);
        return resultOf(outcome);
      });
      // A group passes neither a single command nor one that is known to fail to `applyBatch`.
      const isApart = batch.length === 1 || types.has("failed");
      // A correct `applyBatch` may pass on a `Rejection` from `apply`.
      const isAccepted = !isApart && !types.has("rejected");
      if (isAccepted) this.#batches.count++;
      const onThrow = (cause: unknown): void => {
        if (cause instanceof ResultCountError) throw this.#errorWithSeed(`${cause.message} (${which})`);
        if (isAccepted) this.#batches.thrown.push(cause);
      };
      const results = isApart
        ? batch.map((command) => resultOf(batching.apply(command)))
        : batching.applyBatch(batch, resultOf, onThrow);
      const both = "`applyBatch` and `apply`";
      if (!isDeepStrictEqual(results, expected))
        throw this.#errorWithSeed(
          `${both} returned different results for ${which}: ${differenceOf("results", results, expected)}`,
        );
      const [emitted, separately] = [batching, single].map((copy) => emittedSince(copy, batch[0] as LoggedCommand));
      this.#assertSame("emitted", emitted, separately, `${both} emitted different messages for ${which}`);
      this.#assertSame("timers", batching.timers, single.timers, `${both} set different timers for ${which}`);
      if (isDeepStrictEqual(stateOf(batching), stateOf(single))) continue;
      this.#assertSameState(batching.snapshot(), single.snapshot(), `${both} had different effects for ${which}`);
    }
  }

  #runRandomCommand(number: number): Step {
    const draw = (): number => this.#random.uint32() / 2 ** 32;
    this.#log.timeMs += this.#random.below(STEP_MS_MAX);
    const next = this.#first.nextCommand(this.#log, () => this.#make(draw));
    // The application may change the object later.
    const command = copyOf(next.command);
    const logged = this.#log.append(next.value);
    if (number <= BATCHED_RUNS_MAX) this.#batched.push(logged);
    const before = this.#state;
    const outcome = this.#first.apply(logged);
    this.#state = this.#first.snapshot();
    const emitted = emittedSince(this.#first, logged);
    const { timers } = this.#first;
    const step = { number, command, logged, result: resultOf(outcome), emitted, timers, state: this.#state };
    if (outcome.type === "failed") throw this.#stepError(step, `threw ${inspect(outcome.cause)}`, outcome.cause);
    if (outcome.type === "rejected") {
      this.#assertSameState(
        before,
        this.#state,
        `${this.#describeStep(step)} changed the state before it was rejected`,
      );
    }
    return { ...step, reading: this.#runRandomQuery() };
  }

  #runRandomQuery(): Reading | undefined {
    if (this.#makeQuery === undefined) return undefined;
    const query = copyOf(this.#makeQuery(() => this.#queryRandom.uint32() / 2 ** 32));
    const result = this.#answer(this.#first, query);
    this.#assertSameState(this.#state, this.#first.snapshot(), `query ${oneLine(query)} changed the state`);
    return { query, result };
  }

  #replayQuery(reading: Reading | undefined, when: string): void {
    if (reading === undefined) return;
    const result = this.#answer(this.#second, reading.query);
    if (isDeepStrictEqual(reading.result, result)) return;
    const difference = differenceOf("result", reading.result, result);
    throw this.#errorWithSeed(`query ${oneLine(reading.query)} returned different results ${when}: ${difference}`);
  }

  #answer(copy: MachineCopy, query: unknown): unknown {
    try {
      return copy.query(copyOf(query));
    } catch (cause) {
      if (isRejection(cause)) return resultOf({ type: "rejected", rejection: cause });
      throw this.#errorWithSeed(`query ${oneLine(query)} threw ${inspect(cause)}`, cause);
    }
  }

  #replayOnSecondCopy(step: Step): void {
    const outcome = this.#second.apply(step.logged);
    if (outcome.type === "failed")
      throw this.#stepError(step, `threw on only one of two replicas: ${inspect(outcome.cause)}`, outcome.cause);
    const results = [step.result, resultOf(outcome)];
    if (!isDeepStrictEqual(results[0], results[1])) {
      throw this.#stepError(
        step,
        `returned different results on two replicas: ${differenceOf("result", results[0], results[1])}`,
      );
    }
    this.#assertSameState(
      step.state,
      this.#second.snapshot(),
      `${this.#describeStep(step)} had different effects on two replicas`,
    );
    this.#assertSame(
      "emitted",
      step.emitted,
      emittedSince(this.#second, step.logged),
      `${this.#describeStep(step)} emitted different messages on two replicas`,
    );
    const differentTimers = `${this.#describeStep(step)} set different timers on two replicas`;
    this.#assertSame("timers", step.timers, this.#second.timers, differentTimers);
    this.#replayQuery(step.reading, `on two replicas after command ${step.number}`);
  }

  #checkSnapshotRestore(number: number): void {
    const before = this.#second.snapshot();
    this.#second.restart();
    const what = `a snapshot after command ${number} does not restore the original state`;
    this.#assertSameState(before, this.#second.snapshot(), what);
    for (let i = 0; i < QUERIES_AFTER_RESTORE; i++)
      this.#replayQuery(this.#runRandomQuery(), "after a snapshot was restored");
  }

  #assertSameState(
    one: readonly Uint8Array[] | undefined,
    other: readonly Uint8Array[] | undefined,
    message: string,
  ): void {
    if (one === undefined || other === undefined || Buffer.concat(one).equals(Buffer.concat(other))) return;
    const [a, b] = [one, other].map((snapshot) => {
      const intake = this.#first.read(snapshot);
      return intake instanceof PlainStateBuilder ? intake.take() : [...intake];
    });
    const name = this.#first.read(one) instanceof PlainStateBuilder ? "state" : "snapshot";
    throw this.#errorWithSeed(`${message}: ${differenceOf(name, a, b)}`);
  }

  #assertSame(name: string, one: object | undefined, other: object | undefined, message: string): void {
    if (!isDeepStrictEqual(one, other)) throw this.#errorWithSeed(`${message}: ${differenceOf(name, one, other)}`);
  }

  #describeStep({ number, command }: Step): string {
    return `command ${number}, ${oneLine(command)},`;
  }

  #stepError(step: Step, what: string, cause?: unknown): Error {
    return this.#errorWithSeed(`${this.#describeStep(step)} ${what}`, cause);
  }

  #errorWithSeed(message: string, cause?: unknown): Error {
    const hint = sharingHint(this.#machine);
    return new Error(`state machine \`${this.#machine.name}\`, seed ${this.#seed}: ${message}${hint}`, { cause });
  }
}

/**
 * Replicas that share one object differ in ways that do not point to the cause. Sharing is harmless without state, so
 * it only explains a failure.
 */
function sharingHint(machine: AnyMachine): string {
  const state: unknown = machine.state();
  if (typeof state !== "object" || state === null || state !== machine.state()) return "";
  // Each replica has a copy of a plain state.
  if (runtimeOf(machine).create().plainState !== undefined) return "";
  const option = "~stateMachine" in machine ? "create" : "state";
  return `. \`${option}\` returns the same object each time, but must return a new one`;
}

/** Puts commands in one log entry with one time, as `executeMany` does. */
function asOneCall(commands: readonly LoggedCommand[]): LoggedCommand[] {
  const { index, timeMs } = (commands[0] as LoggedCommand).context;
  return commands.map((command) => ({
    bytes: command.bytes,
    get context() {
      return { ...command.context, index, timeMs, previous: { index: index - 1, term: index === 1 ? 0 : 1 } };
    },
  }));
}

/** The data of a rejection may be part of the state, so this must be called before the next command runs. */
function resultOf(outcome: CommandOutcome): unknown {
  if (outcome.type === "rejected")
    return { rejected: outcome.rejection.reason, data: copyIfPossible(outcome.rejection.data) };
  return outcome.type === "applied" ? outcome.result : undefined;
}

/**
 * Waits until the clock advances, so that a state machine that reads the system clock sees a different time on the
 * second copy.
 */
function nextMillisecond(): void {
  const { clock } = realEnv();
  const start = clock.wallMs();
  while (clock.wallMs() === start);
}
