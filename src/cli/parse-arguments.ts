import { type ParseArgsConfig, parseArgs } from "node:util";
import { nearestName } from "../env/index.ts";
import { CliFailure, EXIT, wrongUsage } from "../terminal/index.ts";
import type { CliCommand, CliOptions } from "./cli-command.ts";
import { JSON_OPTION, NETWORK_OPTIONS } from "./settings.ts";

export interface Parsed {
  readonly arguments: readonly string[];
  readonly program: readonly string[];
  readonly values: Readonly<Record<string, string | boolean | undefined>>;
}

const HELP_OPTION = { type: "boolean", help: "show this help" } as const;

/** All options of a command, its own first. */
export function optionsOf(command: CliCommand): CliOptions {
  return { ...command.options, ...(command.usesNetwork ? NETWORK_OPTIONS : {}), json: JSON_OPTION, help: HELP_OPTION };
}

/** Arguments before `--`. What follows belongs to another program, or is a value as it stands. */
export function ownArguments(args: readonly string[]): readonly string[] {
  const end = args.indexOf("--");
  return end < 0 ? args : args.slice(0, end);
}

/**
 * Rejects a secret passed as an argument, without printing it.
 *
 * @throws `CliFailure`
 */
export function refuseSecrets(args: readonly string[]): void {
  const option = ownArguments(args).find((argument) => /^--?(group-?)?(secret|password|token)(=|$)/i.test(argument));
  if (option === undefined) return;
  const token =
    /^-+token/i.test(option) &&
    new Map([
      ["serve", "MOSAIK_HTTP_TOKEN"],
      ["query", "MOSAIK_HTTP_TOKEN"],
      ["execute", "MOSAIK_HTTP_TOKEN"],
      ["sql", "MOSAIK_SQL_TOKEN"],
    ]).get(args[0] ?? "");
  const variable = token || "MOSAIK_SECRET";
  throw wrongUsage(
    `other users on this host could see a secret passed as an argument: use ${variable}_FILE or ${variable}`,
  );
}

/** @throws `CliFailure`, whose message omits argument values because they may be secrets */
export function parseCall(command: CliCommand, args: readonly string[]): Parsed {
  const options = optionsOf(command);
  const own = ownArguments(args);
  const rest = args.slice(own.length + 1);
  const { values, positionals } = readOptions(command, options, own);
  if (values["help"] === true) return { arguments: [], program: [], values };
  const runsProgram = command.parameters.endsWith("-- COMMAND");
  const given = runsProgram ? positionals : [...positionals, ...rest];
  checkCount(command, given.length);
  const [named] = /^(SERVICE|STREAM)\b/.exec(command.parameters) ?? [];
  if (named !== undefined && given[0] === "")
    throw new CliFailure(EXIT.usage, "bad-option", `${named} is empty: ${usageOf(command)}`);
  if (runsProgram && rest.length === 0)
    throw wrongUsage(`specify the command to run after \`--\`: ${usageOf(command)}`);
  const defaults = Object.entries(options).map(([name, { type }]) => [name, type === "boolean" ? false : undefined]);
  return {
    arguments: given,
    program: runsProgram ? rest : [],
    values: { ...Object.fromEntries(defaults), ...values },
  };
}

export function usageOf({ name, parameters }: CliCommand): string {
  return `mosaik ${name} ${parameters}`.trimEnd();
}

function usageWithDashes(command: CliCommand): string {
  const { name, parameters } = command;
  return parameters === "" || parameters.includes("--")
    ? usageOf(command)
    : `mosaik ${name} [OPTIONS] -- ${parameters}`;
}

function readOptions(
  command: CliCommand,
  options: CliOptions,
  args: readonly string[],
): { values: Record<string, string | boolean | undefined>; positionals: readonly string[] } {
  try {
    const config = { args: [...args], options, allowPositionals: true } satisfies ParseArgsConfig;
    const { values, positionals } = parseArgs(config);
    return { values: values as Record<string, string | boolean | undefined>, positionals };
  } catch (error) {
    throw explain(command, options, args, error as NodeJS.ErrnoException);
  }
}

/** Node's messages may show the value of an option. */
function explain(
  command: CliCommand,
  options: CliOptions,
  args: readonly string[],
  { code }: NodeJS.ErrnoException,
): Error {
  const names = args.filter((argument) => argument.startsWith("-")).map((argument) => argument.replace(/=.*$/s, ""));
  const unknown = names.find((name) => !Object.hasOwn(options, name.replace(/^--?/, "")) || !name.startsWith("--"));
  if (code !== "ERR_PARSE_ARGS_UNKNOWN_OPTION" || unknown === undefined) {
    const needing = names.filter((name) => options[name.slice(2)]?.type === "string").join(" or ");
    return wrongUsage(`an option is missing its value, or has an unexpected one${needing && `: check ${needing}`}`);
  }
  if (unknown.endsWith("\r"))
    return wrongUsage("an option ends with a carriage return: save the script with LF, not CRLF");
  const near = nearestName(unknown, Object.keys(options));
  const advice = near === undefined ? `see \`mosaik ${command.name} --help\`` : `did you mean \`--${near}\`?`;
  const isOption = /^--[a-z][a-z-]{0,30}$/.test(unknown);
  return wrongUsage(
    isOption
      ? `\`mosaik ${command.name}\` has no option \`${unknown}\`: ${advice}`
      : `an argument that starts with \`-\` needs \`--\` before it: ${usageWithDashes(command)}`,
  );
}

/** @throws `CliFailure` */
function checkCount(command: CliCommand, count: number): void {
  const words = command.parameters
    .replace(/ *-- COMMAND$/, "")
    .split(" ")
    .filter(Boolean);
  const required = words.filter((word) => !word.startsWith("[")).length;
  if (count >= required && (count <= words.length || command.parameters.endsWith("..."))) return;
  throw wrongUsage(`${count < required ? `${words[count]} is missing` : "too many arguments"}: ${usageOf(command)}`);
}
