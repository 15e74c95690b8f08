/**
 * The user's state machine, and how a group drives it.
 *
 * A state machine is a definition: a name, an initial state, and functions that change the state (commands) or read it
 * (queries). Every member applies the same commands in the same order to its own copy, so the copies stay identical as
 * long as commands depend only on their arguments. To that end, every member, including the proposer, applies what it
 * decoded from the log, never the caller's object, and `ApplyContext` provides the same time and random numbers
 * everywhere.
 *
 * Most applications use `defineMachine`, which has named commands with inferred inputs and results. It is built on
 * `StateMachine`, an object with `apply`, `query` and a custom codec. The group only sees the `MachineRuntime` that
 * both attach.
 *
 * A command has three possible outcomes. If it returns, the caller gets the result. If it throws a `Rejection` before
 * changing anything, the caller gets `command-rejected`. If it throws anything else, the caller gets `command-failed`
 * and the command has no effect: the state may be half-modified, so the group rebuilds it. From then on, the command is
 * first tried on an overlay (`trials.ts`, `overlay/`), where a throw changes nothing.
 */

export { command, defineMachine, type MachineParts, noMachine } from "./define.ts";
export {
  enterCommand,
  globalReads,
  leaveCommand,
  nextCommand,
  outsideCommand,
  whileCommandsRun,
} from "./determinism.ts";
export { type ChunkCollector, ChunkList, PlainPieces, PlainStateBuilder } from "./plain/plain-chunks.ts";
export { copyOf } from "./plain/plain-copy.ts";
export {
  attachRuntime,
  type CommandOutcome,
  type DecodedCommand,
  type MachineInstance,
  type MachineRuntime,
  makeRuntime,
  ResultCountError,
  runtimeOf,
} from "./runtime.ts";
export {
  defineStateMachine,
  type StateMachine,
  type StateMachineDefinition,
  type StateMachineOptions,
} from "./state-machine.ts";
export type { StateSync, SyncHandlers, SyncSession, SyncTarget } from "./state-sync.ts";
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
