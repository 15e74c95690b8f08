import type { Key } from "../keys.ts";
import type { Kind } from "./kind-codes.ts";

/** One step of a command: what to do to which collection. */
export interface Operation {
  /** The number of its type, as it is sent. */
  readonly code: number;
  readonly collection: string;
  readonly kind: Kind;
}

/** What a command gives to its caller: plain data. */
export type WriteAnswer = boolean | number | string | readonly unknown[] | undefined;

/** Something that a caller had read. The command counts only if it is still so. */
export type Note =
  /** This key was last written at `position`; 0: it was absent. */
  | { readonly type: "key"; readonly collection: string; readonly key: Key; readonly position: number }
  /** The collection was last changed at `position`; 0: it was empty. */
  | { readonly type: "whole"; readonly collection: string; readonly position: number }
  /** The client's claim of this number holds the lock. `position` is its token, for the error. */
  | {
      readonly type: "lease";
      readonly collection: string;
      readonly key: Key;
      readonly position: number;
      readonly number: number;
    };

export type LeaseNote = Extract<Note, { readonly type: "lease" }>;

/** The one command of collections: all its operations take effect, or none. */
export interface Write {
  /** The process that sends it, by a random number. */
  readonly client: number;
  /** Counts the commands of the client, from 1. */
  readonly call: number;
  /** The client has the answers of its calls up to this one, but for the doubtful ones. */
  readonly settled: number;
  /** Calls that ended without an answer. Only 0.2.0 lists any: later versions leave such calls unsettled. */
  readonly doubtful: readonly number[];
  /** The first call of several that try the same. It names the client's place in the line. See `Line`. */
  readonly first: number;
  /** The call had a conflict before, so it takes a place after the next one. */
  readonly isRepeated: boolean;
  /** The call waits for its turn for so long. Undefined: as long as it is heard. */
  readonly waitMs?: number | undefined;
  /** The sender's wall clock, which decides whether the entries at the command's keys have reached their `expiresAt`. Since version 2. */
  readonly wallMs?: number | undefined;
  readonly notes: readonly Note[];
  readonly operations: readonly Operation[];
}
