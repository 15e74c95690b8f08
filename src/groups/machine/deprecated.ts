import type { SyncHandlers } from "./custom-sync-options.ts";
import {
  type DefinitionOptions,
  type MachineMethods,
  makeDefinition,
  type StateMachineDefinition,
} from "./state-machine.ts";
import type { NotAsync } from "./types.ts";

/**
 * An object that holds a state and applies commands of one type.
 *
 * @deprecated Implement `ClassMachine`, which has the same type parameters and accepts the same methods.
 */
export interface StateMachine<Command, Query, CommandResult, QueryResult>
  extends MachineMethods<Command, Query, CommandResult, QueryResult> {}

/**
 * The options of `defineStateMachine`: those of `defineClassMachine` except `onThrow`, and three more.
 *
 * @deprecated Use `ClassMachineOptions` with `defineClassMachine`, which takes `create` as its second argument, and
 * `signature` and `sync` from the methods `signature()` and `stateSync()`.
 */
export interface StateMachineOptions<
  Command,
  Query,
  CommandResult,
  QueryResult,
  State = unknown,
  Handlers extends SyncHandlers<keyof Handlers> = SyncHandlers,
> extends DefinitionOptions<Command, Query, CommandResult, QueryResult, State, Handlers> {}

/**
 * Defines a state machine as an object with a single command type. It ignores the methods `signature`, `stateSync` and
 * `leadershipPreference`.
 *
 * @deprecated Use `defineClassMachine(name, create, options)`, which calls those methods. An existing group keeps its
 * data, and can move in a rolling deploy:
 *
 *   - Keep the name and the other options.
 *   - Return the option `signature` from the method `signature()`, and `sync` from `stateSync()`.
 *   - If `signature()` was ignored until now, and returns something other than the option did, increase `version`.
 *   - If the class has `leadershipPreference()`, it now takes effect, so check that enough members still vote.
 * @throws `bad-option` for an invalid name, codec, version or signature
 */
export function defineStateMachine<
  Command,
  Query,
  CommandResult extends NotAsync,
  QueryResult extends NotAsync,
  State = unknown,
  Handlers extends SyncHandlers<keyof Handlers> = SyncHandlers,
>(
  name: string,
  options: StateMachineOptions<Command, Query, CommandResult, QueryResult, State, Handlers>,
): StateMachineDefinition<Command, Query, CommandResult, QueryResult> {
  return makeDefinition(name, options);
}
