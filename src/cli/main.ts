import { nearestName, VERSION } from "../env/index.ts";
import type { Variables } from "../settings/index.ts";
import { CliFailure, EXIT, failureOf, Output, type TextWriter, wrongUsage } from "../terminal/index.ts";
import type { CliCommand } from "./cli-command.ts";
import { COMMANDS, SECTIONS } from "./commands/index.ts";
import { helpText, overviewText } from "./help.ts";
import { ownArguments, parseCall, refuseSecrets } from "./parse-arguments.ts";
import { endSearch } from "./search-nodes.ts";
import { Settings } from "./settings.ts";
import type { EndSignals } from "./signals.ts";
import { withTimeoutAdvice } from "./timeout-advice.ts";

/** The environment variables, output and signals of the process that runs a command. */
export interface ProcessContext {
  readonly variables: Variables;
  readonly stdout: TextWriter;
  readonly stderr: TextWriter;
  readonly signals: EndSignals;
  /** Resolves if the event loop runs empty, after which a waiting command can never finish. */
  readonly idle?: Promise<unknown>;
}

/**
 * Runs one call of `mosaik`.
 *
 * @returns the exit code
 */
export async function main(args: readonly string[], context: ProcessContext): Promise<number> {
  // Determined before parsing, so that usage errors are printed as JSON too.
  const output = new Output(ownArguments(args).includes("--json"), context);
  try {
    refuseSecrets(args);
    const finished = run(args, output, context);
    return await (context.idle === undefined ? finished : Promise.race([finished, context.idle.then(throwUnfinished)]));
  } catch (error) {
    // A command that was stopped by a signal reports no error.
    return context.signals.exitCode ?? report(failureOf(error), output);
  }
}

function throwUnfinished(): never {
  const message = "the command stopped before it finished, so its outcome is unknown: please report this bug in mosaik";
  throw new CliFailure(EXIT.unknown, "unfinished", message);
}

async function run(
  [first, ...rest]: readonly string[],
  output: Output,
  { variables, signals }: ProcessContext,
): Promise<number> {
  if (first === undefined) throw wrongUsage(`no command specified\n\n${overviewText(SECTIONS)}`);
  if (first === "--version") {
    output.print({ mosaik: VERSION }, VERSION);
    return EXIT.done;
  }
  if (first === "--help" || first === "-h" || first === "help") {
    const text = rest[0] === undefined ? overviewText(SECTIONS) : helpText(commandOf(rest[0]));
    output.print({ help: text }, text);
    return EXIT.done;
  }
  const command = commandOf(first);
  const call = parseCall(command, rest);
  if (call.values["help"] === true) {
    output.print({ help: helpText(command) }, helpText(command));
    return EXIT.done;
  }
  const settings = new Settings(call.values, variables);
  settings.checkNames();
  let exitCode: number | undefined;
  // A search can take half a minute, and Ctrl-C should not wait for it.
  signals.asked.addEventListener("abort", () => void endSearch(settings));
  const startMs = performance.now();
  try {
    exitCode = await command.run({ ...call, settings, output, signals });
    return exitCode;
  } catch (error) {
    const hasTimeout = command.usesNetwork || "timeout" in command.options;
    throw hasTimeout ? withTimeoutAdvice(failureOf(error), (performance.now() - startMs) / settings.timeoutMs) : error;
  } finally {
    await endSearch(settings);
    if (exitCode !== EXIT.done) for (const warning of settings.warnings) output.note(`mosaik: ${warning}`);
  }
}

/** @throws `CliFailure` */
function commandOf(name: string): CliCommand {
  const command = COMMANDS.find((one) => one.name === name);
  if (command !== undefined) return command;
  if (name.startsWith("-")) throw wrongUsage("options must come after the command: see `mosaik --help`");
  const near = nearestName(
    name,
    COMMANDS.map((one) => one.name),
  );
  throw wrongUsage(
    `unknown command: ${near === undefined ? "`mosaik --help` lists them" : `did you mean \`mosaik ${near}\`?`}`,
  );
}

function report({ exitCode, code, message, fields }: CliFailure, output: Output): number {
  if (output.isJson) {
    output.print({ error: { code, message, ...fields } }, "");
    return exitCode;
  }
  const text = `mosaik: ${message}`;
  // Advice on usage may have several lines. It has no text of a peer.
  for (const line of code === "usage" ? text.split("\n") : [text]) output.note(line);
  return exitCode;
}
