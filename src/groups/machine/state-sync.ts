import { badOption, checkFields, kindOf } from "../../env/index.ts";

/** The requests that a provider answers, by name. Inputs and replies are plain data, at most 1 MiB each. */
// biome-ignore lint/suspicious/noExplicitAny: a parameter's type is inferred from the annotation in the application; `unknown` would reject it
export type SyncHandlers = Readonly<Record<string, (input: any) => unknown>>;

/** The state that a custom sync must reach. */
export interface SyncTarget {
  /** The position of the last command in that state. */
  readonly position: number;
  /** The state machine version that its snapshot was written for. */
  readonly version: number;
  /** Aborts when the work is no longer needed. */
  readonly signal: AbortSignal;
}

/** What the `session` of a custom sync can use. */
export interface SyncSession<Handlers extends SyncHandlers> extends SyncTarget {
  /**
   * Calls one of the provider's handlers. Concurrent calls are pipelined, and answered in order. If a call fails, the
   * session is over, so there is no need to catch the error.
   */
  readonly ask: <Name extends keyof Handlers & string>(
    name: Name,
    ...input: Parameters<Handlers[Name]>
  ) => Promise<Awaited<ReturnType<Handlers[Name]>>>;
  /** Ends the session and fetches the whole snapshot instead, for example because the state is empty. */
  readonly decline: () => void;
}

/**
 * A custom way to catch up a member that is too far behind for the log. It replaces the download of a snapshot.
 *
 * The result is verified against the hashes of that snapshot, so `snapshot` must return exactly the same chunks for it
 * as for the provider's state, in the same order. If it does not, or if the sync fails, the member fetches the snapshot.
 */
export interface StateSync<State, Handlers extends SyncHandlers = SyncHandlers> {
  /**
   * Runs on a member that has the snapshot, and returns an object with a handler for each request. `state` is restored
   * from the snapshot and shared by all sessions, so handlers must not change it. They may be asynchronous.
   */
  readonly provider: (state: State, target: SyncTarget) => Handlers | Promise<Handlers>;
  /** Runs on the member that is behind. It changes `state`, a copy of that member's state, until it equals the provider's. */
  readonly session: (state: State, session: SyncSession<NoInfer<Handlers>>) => Promise<void>;
}

/**
 * Validates the `sync` option, and adapts it to the object that the runtime creates.
 *
 * @param stateOf - returns what the application's functions take as the state
 * @throws `bad-option`
 */
export function checkSync<State, Handlers extends SyncHandlers>(
  sync: StateSync<State, Handlers> | undefined,
  stateOf: (machine: object) => State,
): StateSync<object> | undefined {
  if (sync === undefined) return undefined;
  checkFields(sync, "sync", ["provider", "session"]);
  for (const name of ["provider", "session"] as const) {
    if (typeof sync[name] !== "function")
      throw badOption(`sync.${name}`, `must be a function, got ${kindOf(sync[name])}`);
  }
  return {
    provider: (machine, target) => sync.provider(stateOf(machine), target),
    session: (machine, session) => sync.session(stateOf(machine), session as SyncSession<Handlers>),
  };
}
