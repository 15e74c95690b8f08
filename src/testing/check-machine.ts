import { inspect, isDeepStrictEqual } from "node:util";
import { badOption, checkFields, type Options, onOtherHost, realEnv, SeededRandom } from "../env/index.ts";
import { type AnyMachine, type CommandOf, type CommandOutcome, copyOf, PlainStateBuilder } from "../groups/index.ts";
import { differenceOf } from "./difference.ts";
import { checkSeed } from "./local-machine.ts";
import { LocalLog, type LoggedCommand, MachineCopy } from "./machine-copy.ts";

const RUNS = 500;
/** Commands that the first copy runs before the second one runs them, so that their clocks differ. */
const ROUND = 25;
const STEP_MS_MAX = 60_000;

/** A command, and its effect on the first copy. */
interface Step {
  readonly number: number;
  readonly command: unknown;
  readonly logged: LoggedCommand;
  readonly outcome: CommandOutcome;
  readonly state: readonly Uint8Array[] | undefined;
}

/**
 * Checks that a state machine is deterministic: runs random commands on two replicas, and compares results and states
 * after each. Halfway through, one replica is restored from a snapshot. Both get the same commands, group times and
 * `context.random`, but different system clocks, time zones, default locales and platform random numbers.
 *
 * @param options.commands - generates a command; `random` returns numbers in [0, 1)
 * @param options.runs - the number of commands. Default: 500
 * @param options.seed - the same seed produces the same commands. Default: 1
 * @throws an error that names the first command that had different effects on the replicas, threw anything other than
 * a `Rejection`, or was rejected after changing the state; `bad-option`
 */
export function checkMachine<M extends AnyMachine>(
  machine: M,
  options: Options<{ runs: number; seed: number }> & { commands(random: () => number): CommandOf<M> },
): void {
  checkFields(options, "options", ["runs", "seed", "commands"]);
  const { runs = RUNS, commands } = options;
  if (!Number.isSafeInteger(runs) || runs < 1)
    throw badOption("runs", `must be a positive integer, got ${inspect(runs)}`);
  if (typeof commands !== "function") throw badOption("commands", "must be a function that returns a random command");
  new MachineCheck(machine, checkSeed(options.seed), (random) => commands(random)).run(runs);
}

class MachineCheck {
  readonly #name: string;
  readonly #seed: number;
  readonly #random: SeededRandom;
  readonly #log: LocalLog;
  readonly #first: MachineCopy;
  readonly #second: MachineCopy;
  readonly #make: (random: () => number) => unknown;
  #state: readonly Uint8Array[] | undefined;

  constructor(machine: AnyMachine, seed: number, make: (random: () => number) => unknown) {
    this.#name = machine.name;
    this.#seed = seed;
    this.#random = new SeededRandom(seed, "check-machine");
    this.#log = new LocalLog(machine, seed, this.#random.below(2 ** 32) * 1_000);
    this.#first = onOtherHost("east", () => new MachineCopy(machine));
    this.#second = onOtherHost("west", () => new MachineCopy(machine));
    this.#make = make;
  }

  run(runs: number): void {
    this.#state = this.#first.snapshot();
    this.#compareStates(this.#state, this.#second.snapshot(), "the initial state differs between two replicas");
    const half = Math.ceil(runs / 2);
    for (let done = 0; done < runs; ) {
      // Rounds end half-way, where the copy is restored.
      const count = Math.min(ROUND, (done < half ? half : runs) - done);
      const steps = onOtherHost("east", () => Array.from({ length: count }, (_, at) => this.#step(done + at + 1)));
      nextMillisecond();
      done += count;
      onOtherHost("west", () => {
        for (const step of steps) this.#repeat(step);
        if (done === half) this.#restart(done);
      });
    }
  }

  #step(number: number): Step {
    const draw = (): number => this.#random.uint32() / 2 ** 32;
    this.#log.timeMs += this.#random.below(STEP_MS_MAX);
    const made = this.#make(draw);
    // The application may change the object later.
    const command = copyOf(made);
    const logged = this.#log.append(made);
    const before = this.#state;
    const outcome = this.#first.apply(logged);
    this.#state = this.#first.snapshot();
    const step = { number, command, logged, outcome, state: this.#state };
    if (outcome.type === "failed") throw this.#errorOf(step, `threw ${inspect(outcome.cause)}`, outcome.cause);
    if (outcome.type === "rejected") {
      this.#compareStates(before, this.#state, `${this.#nameOf(step)} changed the state before it was rejected`);
    }
    return step;
  }

  #repeat(step: Step): void {
    const outcome = this.#second.apply(step.logged);
    if (outcome.type === "failed")
      throw this.#errorOf(step, `threw on only one of two replicas: ${inspect(outcome.cause)}`, outcome.cause);
    const results = [resultOf(step.outcome), resultOf(outcome)];
    if (!isDeepStrictEqual(results[0], results[1])) {
      throw this.#errorOf(
        step,
        `returned different results on two replicas: ${differenceOf("result", results[0], results[1])}`,
      );
    }
    this.#compareStates(
      step.state,
      this.#second.snapshot(),
      `${this.#nameOf(step)} had different effects on two replicas`,
    );
  }

  #restart(number: number): void {
    const before = this.#second.snapshot();
    this.#second.restart();
    const what = `a snapshot after command ${number} does not restore the original state`;
    this.#compareStates(before, this.#second.snapshot(), what);
  }

  #compareStates(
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
    throw this.#error(`${message}: ${differenceOf(name, a, b)}`);
  }

  #nameOf({ number, command }: Step): string {
    return `command ${number}, ${inspect(command, { depth: 4, breakLength: Number.POSITIVE_INFINITY }).slice(0, 500)},`;
  }

  #errorOf(step: Step, what: string, cause?: unknown): Error {
    return this.#error(`${this.#nameOf(step)} ${what}`, cause);
  }

  #error(message: string, cause?: unknown): Error {
    return new Error(`state machine \`${this.#name}\`, seed ${this.#seed}: ${message}`, { cause });
  }
}

function resultOf(outcome: CommandOutcome): unknown {
  if (outcome.type === "rejected") return { rejected: outcome.rejection.reason, data: outcome.rejection.data };
  return outcome.type === "applied" ? outcome.result : undefined;
}

/** Waits until the clock advances, so that a state machine that reads the system clock sees a different time on the second copy. */
function nextMillisecond(): void {
  const { clock } = realEnv();
  const start = clock.wallMs();
  while (clock.wallMs() === start);
}
