import { badOption, checkFields, checkName, checkSynchronous } from "../../env/index.ts";
import { type Codec, checkCodec, inlineCodec, messagePack } from "../../wire/index.ts";
import type { Rejection } from "./rejection.ts";
import { attachRuntime, checkVersion, makeRuntime } from "./runtime.ts";
import type { ApplyContext, Machine, NotAsync, Nothing } from "./types.ts";

/**
 * An object that holds a state and applies commands of one type, for `defineStateMachine`. All methods are synchronous.
 * `apply` and `applyBatch` use the state and their arguments, and nothing else.
 */
export interface StateMachine<C, Q, R, A> {
  /**
   * Applies a command. To refuse, it throws a `Rejection` before the first change. After any other error the state is
   * made anew from the last snapshot and the log, and all commands wait meanwhile: so check the input first.
   */
  apply(command: C, context: ApplyContext): R;
  /**
   * Applies the commands of one `executeMany` in order, and returns a result or a `Rejection` for each. The effect must
   * be that of `apply` for each; without this method, `apply` is called for each.
   */
  applyBatch?(commands: readonly C[], contexts: readonly ApplyContext[]): readonly (R | Rejection)[];
  /** Answers a query. It must not change the state. */
  query(query: Q): A;
  /**
   * Gives the state in pieces of plain data. Without this method there are no snapshots, and the log is kept whole.
   *
   * `version` is the one that the group has agreed on. Write what a machine of that version can restore, so that a
   * deploy can be taken back.
   */
  snapshot?(version: number): Iterable<unknown>;
  /** Replaces the state by that of a snapshot, which was written for machines of `version`. */
  restore?(chunks: Iterable<unknown>, version: number): void;
}

export interface StateMachineOptions<C, Q, R, A> {
  /** Makes an empty machine. It is called whenever a member needs one. */
  readonly create: () => StateMachine<C, Q, R, A>;
  /**
   * The codec of commands, whose name must be the same on all members. Default: MessagePack of plain data. `decode`
   * gets bytes of other nodes, so it should check them.
   */
  readonly codec?: Codec<C> | undefined;
  /**
   * The version of the machine: a positive integer, by default 1. Raise it when `apply` does something else, and look
   * at `context.version` there.
   */
  readonly version?: number | undefined;
}

/** What `defineStateMachine` makes. `state()` is `create()`. */
export interface StateMachineDefinition<C, Q, R, A> extends Machine<StateMachine<C, Q, R, A>, Nothing, Nothing> {
  readonly "~stateMachine": StateMachineOptions<C, Q, R, A>;
}

/**
 * Describes a state machine by an object that applies one type of command, in batches or with a codec of its own. Most
 * programs want `defineMachine`.
 *
 * @throws `bad-option` for a wrong name, codec or version
 */
export function defineStateMachine<C, Q, R extends NotAsync, A extends NotAsync>(
  name: string,
  options: StateMachineOptions<C, Q, R, A>,
): StateMachineDefinition<C, Q, R, A> {
  checkName("name", name);
  checkFields(options, "options", ["create", "codec", "version"]);
  const version = checkVersion(options.version);
  if (typeof options.create !== "function") throw badOption("create", "must be a function that returns a new state machine");
  checkSynchronous("create", options.create);
  if (options.codec !== undefined) checkCodec("codec", options.codec);
  const runtime = makeRuntime<C>({
    name,
    version,
    commandNames: [],
    codec: inlineCodec(options.codec ?? (messagePack as Codec<C>)),
    // The same object serves all types of command: what differs is known to the author's code alone.
    create: () => options.create() as StateMachine<C, unknown, unknown, unknown>,
    prepare: (value) => value as C,
    nameOf: () => "apply",
    inputOf: (command) => command,
  });
  const definition: StateMachineDefinition<C, Q, R, A> = {
    name,
    commands: {},
    queries: {},
    state: () => options.create(),
    "~stateMachine": Object.freeze({ ...options }),
  };
  return attachRuntime(definition, runtime);
}
