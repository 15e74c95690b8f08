import { badOption, checkFields, kindOf } from "../../env/index.ts";

/**
 * The requests that a provider answers, by name. Each takes at most one input. Inputs and replies are plain data, at
 * most 1 MiB each.
 */
// biome-ignore lint/suspicious/noExplicitAny: a parameter's type is inferred from the annotation in the application; `unknown` would reject it
export type SyncHandlers<Name extends PropertyKey = string> = Readonly<Record<Name, (input: any) => unknown>>;

/** A `Buffer` can arrive as a `Uint8Array`. */
type Received<Reply> = Reply extends Uint8Array ? Uint8Array : Reply;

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
export interface SyncSession<Handlers extends SyncHandlers<keyof Handlers>> extends SyncTarget {
  /**
   * Calls one of the provider's handlers. Concurrent calls are pipelined, and answered in order. It never rejects: if a
   * call fails or the session is over, `signal` aborts and the promise stays pending, so `finally` blocks around it do
   * not run.
   */
  readonly ask: <Name extends keyof Handlers & string>(
    name: Name,
    ...input: Parameters<Handlers[Name]>
  ) => Promise<Received<Awaited<ReturnType<Handlers[Name]>>>>;
  /** Ends the session and fetches the whole snapshot instead, for example because the state is empty. */
  readonly decline: () => void;
}

/**
 * A custom way to catch up a member that is too far behind for the log. It replaces the download of a snapshot.
 *
 * The result is verified against the hashes of that snapshot, so `snapshot` must return exactly the same chunks for it
 * as for the provider's state, in the same order. If it does not, or if the sync fails, the member fetches the
 * snapshot.
 *
 * A session's state has all commands in its member's log applied. In rare cases the last few were never committed, and
 * a session that only adds data then fails verification. `ask` infers its types if `provider` is written above
 * `session`.
 *
 * After a faulty session or three failed providers, the member tries no sync for a minute. The same applies after a
 * successful sync, so a member whose sync is too slow to reach the log downloads the next snapshot. A skipped sync is
 * logged at `info` level, and so is a successful one, with `bytes` and `snapshotBytes`. In `network.inspect()`, each
 * group's `snapshots` has the counts `synced`, `syncsFailed` and `syncBytes`, next to `fetchedBytes` for downloads.
 */
export interface StateSync<State, Handlers extends SyncHandlers<keyof Handlers> = SyncHandlers> {
  /**
   * Runs on a member that has the snapshot, and returns an object with a handler for each request. `state` is restored
   * from the snapshot and shared by all sessions, so handlers must not change it. They may be asynchronous.
   */
  readonly provider: (state: State, target: SyncTarget) => Handlers | Promise<Handlers>;
  /**
   * Runs on the member that is behind. It changes `state`, a copy of that member's state, until it equals the
   * provider's.
   */
  readonly session: (state: State, session: SyncSession<NoInfer<Handlers>>) => Promise<void>;
}

/**
 * Validates the `sync` option, and adapts it to the object that the runtime creates.
 *
 * @param stateOf - returns what the application's functions take as the state
 * @throws `bad-option`
 */
export function checkSync<State, Handlers extends SyncHandlers<keyof Handlers>>(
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
    provider: (machine, target) => sync.provider(stateOf(machine), target) as SyncHandlers | Promise<SyncHandlers>,
    session: (machine, session) => sync.session(stateOf(machine), session as SyncSession<Handlers>),
  };
}
