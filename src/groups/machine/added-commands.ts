import { badOption, checkName, kindOf, LIMITS } from "../../env/index.ts";
import type { MachineRuntime } from "./runtime.ts";
import { UnknownCommand } from "./unknown-name-errors.ts";

type ReadCommand = MachineRuntime["readCommand"];

/** Validates the option, and returns its names in sorted order. @throws `bad-option` */
export function checkAddedCommands(names: readonly string[] = []): readonly string[] {
  if (!Array.isArray(names)) throw badOption("addedCommands", `must be an array of names, got ${kindOf(names)}`);
  // Members exchange a signature as one more name.
  const max = LIMITS.machineHandlersMax - 1;
  if (names.length > max) throw badOption("addedCommands", `can have at most ${max} names, got ${names.length}`);
  for (const [at, name] of names.entries()) checkName(`addedCommands[${at}]`, name, LIMITS.handlerNameBytesMax);
  return [...new Set(names)].sort();
}

/** The name by which `addedCommands` refers to a command. All members must find the same one, so this rule cannot change. */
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

/** The name of a class's command, if it is one of this build's `addedCommands`. The group need not agree on the others. */
export function addedNameOf({ commandNames }: MachineRuntime, command: unknown): string | undefined {
  const name = tagOf(command);
  return name !== undefined && commandNames.includes(name) ? name : undefined;
}

/**
 * Makes a class's decoder throw `UnknownCommand` for the commands that only other builds list, as the decoder of a `defineMachine` does. The class
 * itself would decode them, and might ignore them silently.
 *
 * @param listed - the names that other builds have
 */
export function rejectingUnlisted(runtime: MachineRuntime, read: ReadCommand, listed: readonly string[]): ReadCommand {
  if (runtime.namesOnlyAdded !== true || listed.length === 0) return read;
  const lacking = listed.filter((name) => !runtime.commandNames.includes(name));
  if (lacking.length === 0) return read;
  return (reader, bytes) => {
    const command = read(reader, bytes);
    const name = tagOf(command.value);
    if (name !== undefined && lacking.includes(name)) throw new UnknownCommand(name);
    return command;
  };
}
