import { types } from "node:util";
import type { StandardSchemaV1 } from "@standard-schema/spec";

/**
 * The state of this member. `joining`: it was never online. `online`: a leader serves, and this member has caught up
 * with it. `no-quorum`: there is no leader, and no majority of the voters in sight. `offline`: there is no leader for
 * another reason, such as an election. `closed`: it has ended.
 */
export type GroupState = "joining" | "online" | "offline" | "no-quorum" | "closed";

/** Names a command that was sent, for `outcomeOf`. It is a string, so that it can be stored. */
export type Receipt = string & { readonly "~receipt": true };

/**
 * The values that the caller passed, in order. Not enumerable, so that logging an error prints no payload. `applied` is
 * the number of items that `setMany`, `addMany` or `pushMany` wrote before it failed.
 */
export type Rejected<More = object> = Readonly<{ rejected: readonly unknown[]; applied?: number } & More>;

/**
 * Why `recover` did not begin the group anew.
 *
 * - The group may still exist, so only `force` goes on: a `leader` answered; or a `majority` of the voters, which may
 *   elect one; or a member with a `newer-log`; or a member that has `recovered` the group from here already; or no
 *   bootstrap source answered in time, or a member did not (`no-answer`).
 * - This member can never do it: it is an `observer`, has no store of an open group (`no-log`), or has a machine
 *   without `snapshot` (`no-snapshot`).
 * - It cannot do it now: another attempt is `under-way`, the log or the store `changed` meanwhile, or it is `leaving`.
 */
export type RecoverRefusal =
  | "leader"
  | "majority"
  | "newer-log"
  | "recovered"
  | "no-answer"
  | "observer"
  | "no-log"
  | "no-snapshot"
  | "under-way"
  | "changed"
  | "leaving";

/**
 * Why `removeVoter` removed nobody.
 *
 * - Only a lost voter can be removed. This one `answers`, or was `heard-lately`: a voter counts as lost once no node
 *   finds it, or after `removeDeadAfterMs`. If it answers and is `needed`, the others would be no majority without it.
 * - There is nothing to remove: the peer is `no-voter`, or the `last-voter` of the group.
 * - The leader runs an `earlier-version`, which cannot do it. Hand over to this node first.
 */
export type RemoveRefusal = "answers" | "heard-lately" | "needed" | "no-voter" | "last-voter" | "earlier-version";

/**
 * Why a state was not exported or imported.
 *
 * - Export: there is no state yet (`no-state`), the machine has no `snapshot` (`no-snapshot`), or the log `changed`
 *   faster than it could be read.
 * - Import: the group exists already (`group-exists`), the source threw (`source-failed`), the bytes are incomplete or
 *   `damaged`, or they belong to an `other-machine`, or to a `newer-version` of the machine or of this library.
 */
export type SnapshotRefusal =
  | "no-state"
  | "no-snapshot"
  | "changed"
  | "group-exists"
  | "source-failed"
  | "damaged"
  | "other-machine"
  | "newer-version";

/**
 * Every code of `MosaikError`, with its details. `docs/reference/errors.md` is made from these comments. `@outcome` is
 * `error.outcome`; without it the call could have no effect.
 */
export interface ErrorDetails {
  /**
   * The network, group, producer, consumer or subscription was closed before the call, or while the call waited. If the
   * `closed` promise of a network or group gives this code, the library met a bug, which is the `cause`.
   *
   * @outcome `not-applied` for a command or a value
   */
  closed: object;
  /**
   * This member of a group of collections was never online, so it does not know what they hold. Await `when.online()`
   * before the first read.
   */
  "not-ready": object;
  /**
   * The collections of the group may take `bytesMax` bytes of memory, and the write would add to them. Deletes and writes
   * that add nothing go on. Delete something, or raise `maxBytes` on all members. A member ends with this error if it
   * allows less than the group holds.
   *
   * @outcome `not-applied`
   */
  "group-full": Rejected<{ bytesMax: number }>;
  /**
   * The lease was lost: its process was not heard for `leaseMs`. `token` is that of the lease.
   *
   * @outcome `not-applied` for a write or a transaction that needed the lease
   */
  "lease-lost": { readonly token: number };
  /**
   * A transaction or an `update` had no effect, because an `ifPosition` did not match or a `defineOnce` value was already
   * set. `name` is the collection.
   *
   * @outcome `not-applied`
   */
  "condition-failed": { readonly name: string };
  /**
   * An option, a name, a definition or the form of a call is wrong. The message says what to write instead. It comes
   * before anything is sent. If the `closed` promise of a group gives this code, its machine cannot make an empty
   * state.
   */
  "bad-option": { readonly option: string };
  /**
   * The name is open on this network already: a group with another machine, storage or `require`, or a producer with
   * another definition or other options. A module that is loaded again makes new functions with the same text; they are
   * no conflict, except in `require` of a group.
   */
  "definition-conflict": { readonly name: string };
  /**
   * Too much waits on this node: commands on their way, their bytes, strong reads, or calls of `send`. Or too much is
   * open on the network. Slow down and try again. The error has no stack, so that a refusal costs much less than the
   * work.
   *
   * @outcome `not-applied` for a command or a value
   */
  overloaded: Rejected;
  /** `listen` is an address beyond loopback, and the network has no secret. Give a `secret`, or `insecure: true`. */
  "insecure-listen": { readonly address: string };
  /** Another socket has the port. */
  "address-in-use": { readonly address: string };
  /** Another process, or another network of this process, uses the data directory. */
  "data-dir-locked": { readonly path: string };
  /**
   * The store lacks what it acknowledged, or a newer version wrote it, so the member stops. The `cause` is the call
   * that failed, with its file and `errno`. `Network.create` throws it if the data directory cannot be used, or if the
   * identity in it is damaged.
   */
  "storage-failed": { readonly path: string };
  /**
   * No disk has room for the command: the leader's is full, or those of too many voters, for two seconds or until the
   * deadline. The command was never sent. `path` is this node's store, and empty if the full disk is another member's.
   * `Network.create` throws it if there is no room for a new identity. A store throws it if the disk has no room or
   * refuses the call; nothing of the write remains, so it can be tried again.
   *
   * @outcome `not-applied`
   */
  "storage-full": Rejected<{ readonly path: string }>;
  /**
   * The value does not fit its schema. `issues` are those of the schema.
   *
   * @outcome `not-applied`
   */
  "schema-rejected": Rejected<{ issues: readonly StandardSchemaV1.Issue[] }>;
  /**
   * The value would not arrive as it is: it holds a function, an instance of a class, or itself, or it is too deep. The
   * message names the place, as in `input.buyer`. Also: a member or consumer of an earlier version cannot read the
   * value yet, or the leader cannot decode the command.
   *
   * @outcome `not-applied`
   */
  "not-encodable": Rejected;
  /**
   * The encoded value has more than `bytesMax` bytes.
   *
   * @outcome `not-applied`
   */
  "too-large": Rejected<{ bytesMax: number }>;
  /**
   * No leader took the command, or confirmed the query, before the deadline. The command was never sent, so it can be
   * tried again.
   *
   * @outcome `not-applied`
   */
  "group-offline": Rejected<{ state: GroupState }>;
  /**
   * The command was sent, and its outcome was not known when the deadline passed, the signal aborted or the group
   * closed. `outcomeOf(receipt)` finds out. If `position` is set, the command was committed at that position or before
   * it, but the group no longer knows whether it was rejected: read the state to find out.
   *
   * @outcome `unknown`
   */
  "outcome-unknown": Rejected<{ receipt: Receipt; position?: number }>;
  /**
   * The command was applied, at `position` or before it. This node got the state by a snapshot, which has no results.
   *
   * @outcome `applied`
   */
  "result-unavailable": { readonly position: number };
  /**
   * The machine of this member cannot go on: its `restore` threw, or the group uses a command, a version or a log
   * format that this build lacks. The message says which build is needed, and since when. The member stores and votes,
   * and answers nothing. The other members go on.
   *
   * @outcome `not-applied`, or `unknown` for a command that was sent
   */
  "machine-failed": { readonly position: number; readonly command: string };
  /**
   * The command threw an error that is no `Rejection`. That error is the `cause`. The command took a position and had
   * no effect. Of a batch, the other commands were applied.
   *
   * @outcome `not-applied`, or `applied` in a batch
   */
  "command-failed": Rejected<{ readonly command: string }>;
  /**
   * The command threw a `Rejection`, with this `reason` and `data`. It took a position. What it changed before it threw
   * stays, so throw first. Of a batch, the other commands were applied.
   *
   * @outcome `not-applied`, or `applied` in a batch
   */
  "command-rejected": { readonly reason: string; readonly data: unknown };
  /**
   * The `members` run a build whose machine lacks this command. They are voters, or members that are about to get a
   * vote. The command can be sent once they run a newer build. `expiresAt` fails this way, with no `members`, until a
   * group of collections has switched to version 2.
   *
   * @outcome `not-applied`
   */
  "command-unsupported": Rejected<{ members: readonly string[] }>;
  /**
   * The group's `require` does not give this node the role that the call needs: `write` for a command, `vote` for
   * `recover` or an import. `reason` is what the rule says, here or at the leader.
   *
   * @outcome `not-applied`
   */
  "not-allowed": Rejected<{ reason: string }>;
  /** `leave` of the only voter, while no other member is there to take over. The member stays. */
  "last-voter": object;
  /**
   * `recover` would make a second group, or lose more than it must, or is not possible here. `reason` says why: see
   * `RecoverRefusal`. `peers` are the members that stand against it.
   *
   * @outcome `not-applied`
   */
  "recover-refused": { readonly reason: RecoverRefusal; readonly peers: readonly string[] };
  /**
   * `removeVoter` removes only a voter that is lost. `reason` says what speaks against it: see `RemoveRefusal`.
   * One that was `heard-lately` counts as lost after `waitMs`, if it stays silent.
   *
   * @outcome `not-applied`
   */
  "remove-refused": { readonly reason: RemoveRefusal; readonly waitMs: number };
  /**
   * `export` has no state to give, or `join` with `from` cannot take it. `reason` says why: see `SnapshotRefusal`. The
   * member that joined with `from` closes.
   *
   * @outcome `not-applied`
   */
  "snapshot-refused": { readonly reason: SnapshotRefusal };
  /** No address led to a peer of this network. The `cause` has the last reason. */
  "dial-failed": { readonly address: string };
}

/** A code of `MosaikError`. */
export type ErrorCode = keyof ErrorDetails;
/**
 * What is known of the command's effect. Only `unknown` needs thought before a retry. `undefined` if there could be no
 * effect.
 */
export type Outcome = "not-applied" | "applied" | "unknown" | undefined;

const BRAND = Symbol.for("mosaik.error");

/** Every error of the library. Match on `code`, not on the message. */
export class MosaikError<Code extends ErrorCode = ErrorCode> extends Error {
  declare readonly name: "MosaikError";
  readonly code: Code;
  readonly outcome: Outcome;
  readonly details: ErrorDetails[Code];

  private constructor(code: Code, message: string, init: ErrorInit<Code>) {
    super(message, init.cause === undefined ? undefined : { cause: init.cause });
    this.code = code;
    this.outcome = init.outcome;
    const details: object = { ...init.details };
    for (const [name, value] of Object.entries(init.hidden ?? {})) {
      Object.defineProperty(details, name, { value, enumerable: false });
    }
    this.details = details as ErrorDetails[Code];
  }

  static {
    Object.defineProperty(MosaikError.prototype, "name", { value: "MosaikError" });
    Object.defineProperty(MosaikError.prototype, BRAND, { value: true });
  }

  /**
   * Some loaders, such as Yarn's, give `import` and `require` a copy each. An error of one is an instance of the other's
   * class, too.
   *
   * @internal
   */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return isBranded(value, BRAND);
  }

  /** @internal Use `mosaikError`. */
  static make<Code extends ErrorCode>(code: Code, message: string, init: ErrorInit<Code>): MosaikError<Code> {
    return new MosaikError(code, message, init);
  }

  /**
   * Narrows an error by its code, also across copies of the package:
   * `if (MosaikError.is(error, "group-offline")) retry(error.details.rejected)`.
   */
  static is<Code extends ErrorCode = ErrorCode>(
    error: unknown,
    ...codes: Code[]
  ): error is { [C in Code]: MosaikError<C> }[Code] {
    if (!isBranded(error, BRAND)) return false;
    // A program in plain JavaScript may pass the codes as one array.
    return codes.length === 0 || (codes.flat() as string[]).includes((error as unknown as MosaikError).code);
  }
}

/**
 * True if the object has the brand of one of the package's classes. A revoked proxy throws at each access, and has no
 * brand.
 */
export function isBranded(value: unknown, brand: symbol): boolean {
  try {
    return typeof value === "object" && value !== null && brand in value;
  } catch {
    return false;
  }
}

export interface ErrorInit<Code extends ErrorCode> {
  readonly outcome?: Outcome;
  /** Facts that logs may show: numbers, names, codes. */
  readonly details?: Partial<ErrorDetails[Code]>;
  /** The caller's values, which logs must not show. */
  readonly hidden?: Partial<ErrorDetails[Code]>;
  readonly cause?: unknown;
}

/** Creates an error of the registry. `message` is for people, and holds no payload and no secret. */
export function mosaikError<Code extends ErrorCode>(
  code: Code,
  message: string,
  init: ErrorInit<Code> = {},
): MosaikError<Code> {
  const make = (): MosaikError<Code> => MosaikError.make(code, `${message} (${code})`, init);
  return code === "overloaded" ? withoutStack(make) : make();
}

/**
 * Creates an error without a stack, which costs ten times the rest. An overloaded node creates errors by the hundred
 * thousand, and refusing must cost much less than serving.
 */
function withoutStack<T>(make: () => T): T {
  const limit = Error.stackTraceLimit;
  // Without effect where the program froze the built-in objects.
  Reflect.set(Error, "stackTraceLimit", 0);
  try {
    return make();
  } finally {
    Reflect.set(Error, "stackTraceLimit", limit);
  }
}

/** A wrong option. The message names it. */
export function badOption(option: string, problem: string): MosaikError<"bad-option"> {
  return mosaikError("bad-option", `option \`${option}\` ${problem}`, { details: { option } });
}

/**
 * A call that cannot be meant as it is written.
 *
 * @param message - says how to write it
 */
export function wrongCall(option: string, message: string): MosaikError<"bad-option"> {
  return mosaikError("bad-option", message, { details: { option } });
}

/**
 * Tells errors of any realm from other values. A test runner such as Jest gives each test file an `Error` of its own, and Node's modules throw those of
 * another one.
 */
export function isError(value: unknown): value is Error {
  return (
    types.isNativeError(value) ||
    value instanceof Error ||
    // The reason of `AbortSignal.timeout`.
    Object.prototype.toString.call(value) === "[object DOMException]"
  );
}
