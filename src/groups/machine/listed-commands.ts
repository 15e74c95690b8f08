/** The option `commands` of a class, and how a command gets its name. */
import { badOption, checkName, kindOf, LIMITS } from "../../env/index.ts";
import type { MachineRuntime } from "./runtime.ts";
import { UnknownCommand } from "./unknown-name-errors.ts";

type ReadCommand = MachineRuntime["readCommand"];

/** The names of a class's commands, by the rule of `tagOf`. */
type CommandName<Command> = Command extends string
  ? Command
  : Command extends Iterable<unknown>
    ? never
    : Command extends { readonly type: infer Name extends string }
      ? Name
      : Command extends { readonly kind: infer Name extends string }
        ? Name
        : Command extends { readonly op: infer Name extends string }
          ? Name
          : Command extends object
            ? OnlyField<Command, keyof Command & string>
            : never;

/** The fields that can be the only one of a command. */
type OnlyField<Command, Field extends string> = Field extends unknown
  ? Partial<Omit<Command, Field>> extends Omit<Command, Field>
    ? Field
    : never
  : never;

/** Fails the type check unless `Names` has the name of every command. The error shows the missing ones. */
export type CompleteList<Command, Names extends readonly string[]> =
  string extends CommandName<Command>
    ? unknown
    : [CommandName<Command>] extends [Names[number]]
      ? unknown
      : { readonly missing: Exclude<CommandName<Command>, Names[number]> };

export type ListStatus = "listed" | "unnamed";

/** The start of each name of a list, as members send and store it. See `writeSupport`. */
export const LIST_PREFIX = "\0=";

const NONE: readonly string[] = [];

/**
 * Validates the option, and returns its names in sorted order.
 *
 * @throws `bad-option`
 */
export function checkCommands(names: readonly string[] | "unnamed" = "unnamed"): readonly string[] {
  if (names === "unnamed") return NONE;
  if (!Array.isArray(names) || names.length === 0) {
    const got = Array.isArray(names) ? "an empty array" : kindOf(names);
    throw badOption("commands", `must be an array of names or "unnamed", got ${got}`);
  }
  // Members exchange a signature, and the mark of a list, as two more names.
  const max = LIMITS.machineHandlersMax - 2;
  if (names.length > max) throw badOption("commands", `can have at most ${max} names, got ${names.length}`);
  const bytesMax = LIMITS.handlerNameBytesMax - LIST_PREFIX.length;
  for (const [at, name] of names.entries()) checkName(`commands[${at}]`, name, bytesMax);
  return [...new Set<string>(names)].sort();
}

/**
 * Requires the option, because a deploy could lose a new command of a class whose author has overlooked it.
 *
 * @throws `bad-option`
 */
export function listStatusOf(name: string, commands: unknown): ListStatus {
  if (commands !== undefined) return commands === "unnamed" ? commands : "listed";
  const problem = `is required for class \`${name}\`, so that no member ignores a command that it lacks`;
  const fix = 'pass `{ commands: ["pay", "refund"] }` with all their names to `defineClassMachine`';
  throw badOption("commands", `${problem}: ${fix}, or \`{ commands: "unnamed" }\` if they have none`);
}

export function hasList(runtime: Pick<MachineRuntime, "fromClass">): boolean {
  return runtime.fromClass?.commands === "listed";
}

/** The name by which `commands` refers to a command. All members must find the same one, so this rule cannot change. */
export function tagOf(command: unknown): string | undefined {
  if (typeof command === "string") return command;
  if (typeof command !== "object" || command === null || Symbol.iterator in command) return undefined;
  const fields = command as Readonly<Record<string, unknown>>;
  const { type, kind, op } = fields;
  if (typeof type === "string") return type;
  if (typeof kind === "string") return kind;
  if (typeof op === "string") return op;
  const keys = Object.keys(fields);
  const given = keys.length === 1 ? keys : keys.filter((key) => fields[key] !== undefined);
  return given.length === 1 ? given[0] : undefined;
}

/**
 * Returns a function that names a class's command in events, errors and traces. A name that is not listed may be the
 * application's data, so such a command is called `apply`.
 */
export function commandNamer(listed: readonly string[]): (command: unknown) => string {
  if (listed.length === 0) return () => "apply";
  const names = new Map<string | undefined, string>(listed.map((name) => [name, name]));
  return (command) => names.get(tagOf(command)) ?? "apply";
}

/**
 * Rejects a command whose name is not in the list, or is where `tagOf` does not look, because the group would send it
 * to members that lack it.
 *
 * @throws `bad-option`
 */
export function checkListed(listed: readonly string[], command: unknown): void {
  const tag = tagOf(command);
  if (tag !== undefined) {
    if (listed.includes(tag)) return;
    throw badOption("commands", `does not list ${JSON.stringify(tag.slice(0, 80))}: add the name of this command`);
  }
  if (typeof command !== "object" || command === null || ArrayBuffer.isView(command)) return;
  const name = Object.values(command).find((value) => listed.includes(value));
  if (name === undefined) return;
  const fix = 'put the name in its `type`, `kind` or `op`, or set `commands: "unnamed"`';
  throw badOption("commands", `lists \`${name}\`, but cannot recognize this command: ${fix}`);
}

/**
 * The name on which the group must agree before its log may hold this command. Undefined for a command without a name,
 * and for a class without a list.
 *
 * @param value - as passed to `execute`, or the `value` of a decoded command
 * @param decodedName - the `name` of a decoded command
 * @throws as `MachineRuntime.commandName`
 */
export function nameToAgreeOn(runtime: MachineRuntime, value: unknown, decodedName?: string): string | undefined {
  if (runtime.namesOnlyAdded !== true) return decodedName ?? runtime.commandName(value);
  return hasList(runtime) ? tagOf(value) : undefined;
}

/** The names of another build's commands that a class's list lacks. Empty for any other state machine. */
export function unlistedOf(runtime: MachineRuntime, names: Iterable<string> = NONE): readonly string[] {
  return hasList(runtime) ? [...names].filter((name) => !runtime.commandNames.includes(name)) : NONE;
}

/**
 * Makes a class's decoder throw `UnknownCommand` for the commands that only other builds list, as the decoder of a
 * `defineMachine` does. The class itself would decode them, and might ignore them silently.
 */
export function rejectingUnlisted(read: ReadCommand, lacking: readonly string[]): ReadCommand {
  if (lacking.length === 0) return read;
  return (reader, bytes) => {
    const command = read(reader, bytes);
    const name = tagOf(command.value);
    if (name !== undefined && lacking.includes(name)) throw new UnknownCommand(name);
    return command;
  };
}
