import { types } from "node:util";
import { badOption, kindOf, type MosaikError, nearestName, wrongCall } from "../../env/index.ts";
import { DecodeError } from "../../wire/index.ts";

const NAMES_REPORTED_MAX = 12;
/** The name of the state machine of a group that was joined without one. */
export const NO_MACHINE = "mosaik/none";

/**
 * Thrown for a command in the log that this state machine does not define. Leaders reject garbage, so this means that
 * the member needs a different build.
 */
export class UnknownCommand extends DecodeError {
  readonly unknownCommand: string;

  constructor(command: string) {
    super("a command that this state machine does not define");
    this.unknownCommand = command;
  }
}

/** The name in an `UnknownCommand`, even one from another copy of the package. */
export function unknownCommandOf(cause: unknown): string | undefined {
  const name: unknown = cause instanceof Error ? Reflect.get(cause, "unknownCommand") : undefined;
  return typeof name === "string" ? name : undefined;
}

/** The commands and queries of a state machine, by name. */
export interface HandlerNames {
  readonly machine: string;
  readonly commands: ReadonlyMap<string, unknown>;
  readonly queries: ReadonlyMap<string, unknown>;
}

/** The error for any command or query of a group that only elects a leader. */
export function needsMachine(option: "command" | "query", subject = `a ${option}`): MosaikError {
  return wrongCall(option, `${subject} requires a state machine: write \`join(name, { machine, expect })\``);
}

/**
 * The error for a command or query that does not have exactly one field.
 *
 * @param given - the fields that count
 */
export function wrongFields(
  option: "command" | "query",
  fields: Readonly<Record<string, unknown>>,
  given: readonly string[],
  names: HandlerNames,
): MosaikError {
  if (names.machine === NO_MACHINE) return needsMachine(option);
  const known = option === "command" ? names.commands : names.queries;
  const call = option === "command" ? "execute" : "query";
  if (types.isPromise(fields))
    return badOption(option, `must be a name or an object with one field, got ${kindOf(fields)}`);
  const problem = `must have exactly one field, got ${given.length}`;
  if (given.length > 1 && !given.some((field) => known.has(field))) {
    // `{ type: "add", payload: 1 }`, the style of other libraries.
    const tagged = given.map((field) => fields[field]).find((value) => typeof value === "string" && known.has(value));
    return badOption(option, `${problem}: write \`${call}({ ${tagged ?? "name"}: input })\``);
  }
  const fix = given.length > 1 && option === "command" ? ": use `executeMany([...])` to send several commands" : "";
  return badOption(option, `${problem}${fix}`);
}

/** The error for an undefined command or query. Suggests the one that was probably meant. */
export function unknownName(option: "command" | "query", given: string, names: HandlerNames): MosaikError {
  const [known, others] = option === "command" ? [names.commands, names.queries] : [names.queries, names.commands];
  const name = `\`${given.slice(0, 80)}\``;
  const machine = `\`${names.machine}\``;
  if (names.machine === NO_MACHINE) return needsMachine(option, name);
  if (others.has(given)) {
    const advice = option === "command" ? "a query: use `group.query`" : "a command: use `group.execute`";
    return wrongCall(option, `${name} of ${machine} is ${advice}`);
  }
  const problem = `${machine} has no ${option} ${name}`;
  const meant = nearestName(given, known.keys());
  if (meant !== undefined) return wrongCall(option, `${problem}; did you mean \`${meant}\`?`);
  if (known.size === 0) return wrongCall(option, `${problem}; it defines none`);
  const reported = [...known.keys()].slice(0, NAMES_REPORTED_MAX);
  const rest = known.size > reported.length ? `, and ${known.size - reported.length} more` : "";
  return wrongCall(option, `${problem}; it defines ${reported.join(", ")}${rest}`);
}
