import type { Env, Subscription, Wait } from "../../env/index.ts";
import type { Deadline, Positioned } from "../../groups/index.ts";
import type { Key } from "../keys.ts";
import type { Collection, Kind, Note, Operation, StoredEntry, WriteAnswer } from "../state/index.ts";
import type { Leases } from "./leases.ts";
import type { ChangeBuffer } from "./watches.ts";

/** What a call asks of the group: operations that count only if the notes still hold. */
export interface Request<R> {
  readonly operations: readonly Operation[];
  /** Default: none. */
  readonly notes?: readonly Note[] | undefined;
  /** Makes the caller's result. */
  readonly resultOf: (answer: WriteAnswer) => R;
  /** The result if a condition does not hold. Without it the call rejects. */
  readonly otherwise?: { readonly result: R } | undefined;
  /** It was computed from the state, so it is computed again after a conflict. */
  readonly isComputed?: boolean;
  /** It was validated against the replica, so it is built again if it had to wait for this member to come online. */
  readonly readsReplica?: boolean;
  /** Set if its notes hold positions: see `Access.history`. They then count as changed once it aborts. */
  readonly history?: AbortSignal | undefined;
  /** The call fails with this error. The replica may be stale, so the group first confirms the notes that led to it. */
  readonly failure?: { readonly error: unknown };
  /** The `failure` is final once this process writes this key again, because a retry would apply after that later write. */
  readonly orderedAt?: { readonly collection: string; readonly key: Key };
  /** It removes items that only its answer holds afterwards. */
  readonly isTake?: boolean | undefined;
  /** The caller's values. An error gives them back if the group refuses them. Default: none. */
  readonly values?: readonly unknown[] | undefined;
}

/**
 * The collections of one group, as their views read and write them. In a transaction, what is read is noted, and what is written waits for its end.
 */
export interface Access {
  /** The member that this access belongs to. */
  readonly owner: object;
  readonly env: Env;
  /** Writes go to a transaction's draft. */
  readonly isDraft?: true;
  /** Logs once that a method ignores an option. */
  logIgnored(method: string, option: string): void;
  /** This member was online, so it may answer. */
  readonly isReady: boolean;
  /**
   * The collection as it is now. Undefined: it is empty.
   *
   * @param key - the only key that the caller looks at. Undefined: it looks at several, at the size or at the order
   * @throws `not-ready`; `definition-conflict` if the collection is of another kind
   */
  read(name: string, kind: Kind, key?: Key): Collection | undefined;
  /** The collection as it is now, without making a transaction depend on it. Undefined also before this member was online. */
  peek(name: string): Collection | undefined;
  /** Whether a call of this process that writes this key has no result yet. Always false in a transaction. */
  isWriting(name: string, key: Key): boolean;
  /** Aborts when the state that reads see now belongs to a history that has ended, and the next one counts positions from 1 again. */
  readonly history: AbortSignal;
  /** Finds out whether the collection is of another kind. @throws as `read` */
  checkKind(name: string, kind: Kind): void;
  /** Refuses a call that takes several commands, if it is made in a transaction. */
  assertAlone(method: string): void;
  /** Returns the same outcome, but a program need not await it: an error of a close then does not end its process. */
  allowUnhandled<T>(call: Promise<T>, wait: Wait): Promise<T>;
  /** What is left of a lifetime, by the clock that ends it. Undefined: it has no end. */
  leftMs(lifetime: StoredEntry["lifetime"]): number | undefined;
  /**
   * Sends a request. `request` is called again only if it `isComputed` or `readsReplica`.
   *
   * @throws what `request` throws; the errors of `Group.execute`; `group-full`, `definition-conflict`
   */
  write<R>(request: () => Request<R>, options: Deadline): Promise<Positioned<R>>;
  /** Takes locks for this process. @throws `bad-option` in a transaction */
  readonly leases: Pick<Leases, "acquire" | "tryAcquire">;
  /** Waits until `probe` returns a value. It is called after each change. */
  until<T>(probe: () => T | undefined, wait: Wait): Promise<T>;
  /** Subscribes to the changes of a collection. The buffer gets them, and makes the reader's events of them. */
  watch<T>(name: string, buffer: ChangeBuffer<T>, wait: Wait): Subscription<T>;
}
