import { badOption, checkName, kindOf, LIMITS } from "../../env/index.ts";
import type { MachineRuntime } from "./runtime.ts";
import { UnknownCommand } from "./unknown-name-errors.ts";

type ReadCommand = MachineRuntime["readCommand"];

const NONE: readonly string[] = [];

/**
 * Validates the option, and returns its names in sorted order.
 *
 * @throws `bad-option`
 */
export function checkAddedCommands(names: readonly string[] = []): readonly string[] {
  if (!Array.isArray(names)) throw badOption("addedCommands", `must be an array of names, got ${kindOf(names)}`);
  // Members exchange a signature as one more name.
  const max = LIMITS.machineHandlersMax - 1;
  if (names.length > max) throw badOption("addedCommands", `can have at most ${max} names, got ${names.length}`);
  for (const [at, name] of names.entries()) checkName(`addedCommands[${at}]`, name, LIMITS.handlerNameBytesMax);
  return [...new Set(names)].sort();
}

/**
 * The name by which `addedCommands` refers to a command. All members must find the same one, so this rule cannot
 * change.
 */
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
 * Rejects a command that has a listed name where `tagOf` does not look, because the group would send it to members that
 * lack it.
 *
 * @throws `bad-option`
 */
export function checkTagged(added: readonly string[], command: unknown): void {
  if (added.length === 0 || typeof command !== "object" || command === null) return;
  if (ArrayBuffer.isView(command) || tagOf(command) !== undefined) return;
  const name = Object.values(command).find((value) => added.includes(value));
  if (name === undefined) return;
  const fix = "put the name in its `type`, `kind` or `op`";
  throw badOption("addedCommands", `lists \`${name}\`, but cannot recognize this command: ${fix}`);
}

/**
 * The name on which the group must agree before its log may hold this command. Undefined for a class's command that is
 * not in this build's `addedCommands`. This is not a method, because a runtime from an older copy of the package would
 * lack it.
 *
 * @param value - as passed to `execute`, or the `value` of a decoded command
 * @param decodedName - the `name` of a decoded command
 * @throws as `MachineRuntime.commandName`
 */
export function nameToAgreeOn(runtime: MachineRuntime, value: unknown, decodedName?: string): string | undefined {
  if (runtime.namesOnlyAdded !== true) return decodedName ?? runtime.commandName(value);
  const name = tagOf(value);
  return name !== undefined && runtime.commandNames.includes(name) ? name : undefined;
}

/**
 * The names of another build's commands that are not in a class's `addedCommands`. Empty for any other state machine.
 */
export function unlistedOf(runtime: MachineRuntime, names: Iterable<string> = NONE): readonly string[] {
  return runtime.namesOnlyAdded === true ? [...names].filter((name) => !runtime.commandNames.includes(name)) : NONE;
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
