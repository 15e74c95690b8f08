import type { Key } from "../keys.ts";
import type { Kind } from "./kind-codes.ts";

/** One step of a command: what to do to which collection. */
export interface Operation {
  /** The number of its type, as it is sent. */
  readonly code: number;
  readonly collection: string;
  readonly kind: Kind;
}

/** A command's result, as plain data. */
export type WriteAnswer = boolean | number | string | readonly unknown[] | undefined;

/** A precondition: something that the caller read. The command applies only if it still holds. */
export type Precondition =
  /** This key was last written at `position`; 0: it was absent. */
  | { readonly type: "key"; readonly collection: string; readonly key: Key; readonly position: number }
  /** The collection was last changed at `position`; 0: it was empty. */
  | { readonly type: "whole"; readonly collection: string; readonly position: number }
  /**
   * The client's claim of this number holds the lock, or the job is running under this token. `position` is the fencing
   * token, for the error.
   */
  | {
      readonly type: "lease";
      readonly collection: string;
      readonly key: Key;
      readonly position: number;
      readonly number: number;
    }
  /**
   * This key holds the number `value`: 0 if it is absent, and NaN if it holds something else. Otherwise the call takes
   * a place in the line. Since version 6.
   */
  | { readonly type: "number"; readonly collection: string; readonly key: Key; readonly value: number };

export type LeasePrecondition = Extract<Precondition, { readonly type: "lease" }>;

/** The collections' only command. Its operations apply atomically. */
export interface Write {
  /** The random ID of the sending process. */
  readonly client: number;
  /** Counts the commands of the client, from 1. */
  readonly call: number;
  /** The client has the answers of its calls up to this one, except for the doubtful ones. */
  readonly settled: number;
  /** Calls that ended without an answer. Only a log of 0.2.0 lists any, because members leave them unsettled. */
  readonly doubtful: readonly number[];
  /** The number of the call's first attempt, which identifies its place in the line. See `KeyWaitQueue`. */
  readonly first: number;
  /** The call has had a conflict before, so it is queued after the next one. */
  readonly isRepeated: boolean;
  /** How long the call waits for its turn. If undefined, as long as it sends keep-alives. */
  readonly waitMs?: number | undefined;
  /**
   * The sender's wall clock, for job queues. Before version 7, it also decides whether the entries at the command's keys
   * have reached their `expiresAt`. Since version 2.
   */
  readonly wallMs?: number | undefined;
  /** Set if a gateway sends the command for a remote client. Since version 3. */
  readonly session?: SessionWrite["session"] | undefined;
  readonly preconditions: readonly Precondition[];
  readonly operations: readonly Operation[];
}

/** A command of a remote client. Its `call` is 0 for a renewal. See `applySessionWrite`. */
export interface SessionWrite extends Write {
  readonly session: {
    /** The hash of the `RemoteSession`. */
    readonly hash: string;
    /** The command is skipped after this group time. */
    readonly notAfterMs: number;
    /** Recorded with the outcome, so that a gateway can check whose outcome it is. Since version 4. */
    readonly callHash?: number | undefined;
  };
}
