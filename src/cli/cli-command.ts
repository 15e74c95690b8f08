import type { Output } from "../terminal/index.ts";
import type { Settings } from "./settings.ts";
import type { EndSignals } from "./signals.ts";

/** An option as `util.parseArgs` reads it, with its line of the help. */
export interface CliOption {
  readonly type: "string" | "boolean";
  /** A string option that may be repeated. */
  readonly multiple?: true;
  /** The placeholder of the value in the help, as `1s` in `--wait 1s`. */
  readonly value?: string;
  readonly help: string;
}
export type CliOptions = Readonly<Record<string, CliOption>>;

export type CliValues<O extends CliOptions> = {
  readonly [Name in keyof O]: O[Name] extends { multiple: true }
    ? readonly string[] | undefined
    : ValueOf<O[Name]["type"]>;
};
type ValueOf<Type> = Type extends "boolean" ? boolean : string | undefined;

/** One call of a command. */
export interface CliCall<O extends CliOptions = CliOptions> {
  /** The arguments before `--`. Their count was checked against the command's `parameters`. */
  readonly arguments: readonly string[];
  /** The program after `--` and its arguments. Empty unless `parameters` ends in `-- COMMAND`. */
  readonly program: readonly string[];
  readonly values: CliValues<O>;
  /** The network, where to find it, and how long to wait. */
  readonly settings: Settings;
  readonly output: Output;
  /** A waiting command stops when `signals.asked` aborts. */
  readonly signals: EndSignals;
}

/** A `mosaik` subcommand. Help, shell completion and the reference page are generated from it. */
export interface CliCommand<O extends CliOptions = CliOptions> {
  readonly name: string;
  /** The arguments, as in `STREAM [VALUE]` or `NAME KEY -- COMMAND`. The count of arguments is checked against them. */
  readonly parameters: string;
  /** The words that the first argument may be, for completion. */
  readonly choices?: readonly string[];
  /** One line, without a full stop. */
  readonly summary: string;
  /** Paragraphs, with an empty line between them. */
  readonly details: string;
  /** A line that works as typed, once `MOSAIK_NETWORK` and its siblings are set. */
  readonly example: string;
  /** True if the command looks for peers, so that `--network`, `--at` and `--timeout` have a meaning. */
  readonly usesNetwork: boolean;
  readonly options: O;
  /**
   * Does the work. Loads the library by `import()`, so that other commands start without it.
   *
   * @returns the exit code
   * @throws `CliFailure`, or an error of the library
   */
  run(call: CliCall<O>): Promise<number>;
}

/** Infers the option types for `run`. */
export function defineCommand<const O extends CliOptions>(command: CliCommand<O>): CliCommand {
  return command as unknown as CliCommand;
}
