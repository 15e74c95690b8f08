/**
 * The user's state machine, and how a group drives it.
 *
 * A machine is a definition: a name, how to make an empty state, and functions that change it (commands) or read it
 * (queries). Every member makes its own copy and applies the same commands in the same order, so all copies stay equal,
 * provided that commands look at nothing but their arguments. To keep that promise, every member, the proposer
 * included, applies what was decoded from the log's bytes, never the caller's own object, and `ApplyContext` brings
 * time and randomness that are the same everywhere.
 *
 * `defineMachine` is what most use: named commands, inferred inputs and results. It is written on `StateMachine`, an
 * object with `apply` and `query` and its own codec. The group sees neither, only the `MachineRuntime` that both
 * attach.
 *
 * A command ends in one of three ways. It returns: the result goes to its caller. It throws a `Rejection`, before any
 * change: the caller gets `command-rejected`. It throws anything else: the caller gets `command-failed`, and the
 * command has no effect. If it threw while it changed the state, the state is damaged, and the group builds a new one.
 * From then on the command is tried on an overlay first (`trials.ts`, `overlay/`), where a throw changes nothing.
 */

export { command, defineMachine, type MachineParts, noMachine } from "./define.ts";
export { enterCommand, leaveCommand, nextCommand, outsideCommand, whileCommandsRun } from "./determinism.ts";
export { type ChunkCollector, ChunkList, PlainPieces, PlainStateBuilder } from "./plain/plain-chunks.ts";
export { copyOf } from "./plain/plain-copy.ts";
export { isRejection, Rejection } from "./rejection.ts";
export {
  attachRuntime,
  type CommandOutcome,
  type DecodedCommand,
  type MachineInstance,
  type MachineRuntime,
  makeRuntime,
  runtimeOf,
} from "./runtime.ts";
export {
  defineStateMachine,
  type StateMachine,
  type StateMachineDefinition,
  type StateMachineOptions,
} from "./state-machine.ts";
export type {
  AnyMachine,
  Applied,
  ApplyContext,
  Command,
  CommandOf,
  CommandResult,
  CommandResults,
  Machine,
  NoMachine,
  NotAsync,
  Nothing,
  Positioned,
  Query,
  QueryOf,
  QueryResult,
} from "./types.ts";
export { UnknownCommand, unknownCommandOf } from "./unknown-name.ts";
