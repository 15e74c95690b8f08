import type {
  Conditions,
  GroupState,
  Handle,
  OneOrMore,
  Options,
  Receipt,
  Subscription,
  Wait,
} from "../../env/index.ts";
import type { PeerId, UniqueId } from "../../identity/index.ts";
import type { StorageFactory } from "../../storage/index.ts";
import type { GroupRule } from "../access/index.ts";
import type {
  AnyMachine,
  Applied,
  CommandOf,
  CommandResult,
  CommandResults,
  Machine,
  NoMachine,
  Positioned,
  QueryOf,
  QueryResult,
} from "../machine/index.ts";
import type { Reset } from "../member/index.ts";

/** How long a call may take. */
export type Deadline = Wait &
  Options<{
    /** After so long the call fails. Default: the `timeoutMs` of `join`. It costs less than a signal with a timer. */
    timeoutMs: number;
  }>;

/**
 * What a query sees. `strong`, the default: every write that had resolved anywhere before the query, on any member.
 * `weak`: the state of this member now, also without a majority. `atLeast`: the state of this member, once it has
 * applied that position.
 */
export type Consistency = "strong" | "weak" | Readonly<{ atLeast: number }>;
/**
 * Whether this member may lead. `normal` is the default. A `reluctant` member leads only if nobody else can: it waits
 * three times as long before it stands for election, or as many times as the number says. One that says `never` votes
 * and keeps the data, for a small or distant machine. An `observer` reads and sends commands, and never votes.
 */
export type LeadershipPreference = "normal" | "reluctant" | Readonly<{ reluctant: number }> | "never" | "observer";
/** One group, as this node sees it. */
export type GroupStatus = Readonly<{
  name: string;
  state: GroupState;
  leader: PeerId | undefined;
  /** Commands that this member applied. */ position: number;
  /** Members that vote; 0 until the group exists. More than half of them are needed. */ voters: number;
  /** Voters that this node has a link to, itself included. */ votersConnected: number;
}>;
export type Member = Readonly<{
  id: PeerId;
  role: "voter" | "learner" | "observer";
  isConnected: boolean;
  position: number | undefined;
}>;

/** Times and sizes of a group. They may be changed one node at a time. */
export type GroupTuning = Options<{
  /** The leader sends a heartbeat so often. Default 150. */
  heartbeatIntervalMs: number;
  /**
   * A voter that hears no leader for so long, or up to twice as long, stands for election. At least 4 heartbeat
   * intervals. Default 1,000.
   */
  electionTimeoutMs: number;
  /** A member gets a vote once the leader has had a link to it for so long. Default 1,000. */
  promoteAfterMs: number;
  /** A voter that is silent for so long counts as dead, and another member takes its place. Default 30,000. */
  removeDeadAfterMs: number;
  /**
   * What the group remembers of a member's commands, to apply none twice, goes once that member was away for so long.
   * Default 600,000.
   */
  sessionTtlMs: number;
  /**
   * Log entries between two snapshots. An entry holds one command or more. Before a snapshot as many entries are kept.
   * Default 16,384.
   */
  snapshotEveryEntries: number;
}>;
export type OpenOptions = Options<{
  /** The deadline of each call that has none of its own. Default 10,000. */ timeoutMs: number;
  /**
   * The secret of this group, which members prove to each other. Default: all nodes of the network may join. Of an
   * array, the first is shown and all are accepted.
   */
  secret: OneOrMore<string>;
  /** Who may be in the group, who may write, and who may vote. Default: all nodes of the network may do all of it. */
  require: GroupRule;
  /**
   * The operator's answer to `when.rival`: if this node's store belongs to the group with this id, it is set aside, and
   * the member joins the other one.
   */
  discard: UniqueId;
  /** Most voters, from 1 to 5. The leader gives votes to the largest odd number of members that it can. Default 5. */
  maxVoters: number;
  /**
   * The bytes of an `export`, to make a group of. Needs `expect: 1`; other members join without it, and so does this
   * one at its next start. State, position and time go on; receipts are of the former group. If the bytes are refused,
   * nothing is stored, the member closes, and `when.online` rejects with `snapshot-refused` or `machine-failed`.
   */
  from: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /**
   * Where this member keeps the group. Default: `file` with a `dataDir`, else `memory`. A `StorageFactory` keeps it in a
   * store of your own. If that is durable, `Network.create` needs an `identity` or a `dataDir`.
   */
  storage: "file" | "memory" | StorageFactory;
  /** Times and sizes, for networks and disks that are slower or faster than usual. */
  tuning: GroupTuning;
}>;
/**
 * `expect` is the number of members that found the group, from 1 to 5. It has no default, since a wrong guess makes two
 * groups. Once the group exists it has no effect, and more members may join. An observer needs none.
 */
export type RoleOptions =
  | { readonly expect: number; readonly leadership?: Exclude<LeadershipPreference, "observer"> | undefined }
  | { readonly leadership: "observer" };
/** The groups of this node. */
export interface Groups {
  /**
   * Makes this node a member of a group, and returns at once. `when.online` waits until it serves. A second call gives
   * another handle of the same member.
   *
   * @throws `bad-option`
   * @throws `definition-conflict`: the group is open here with another machine, storage or `require`
   */
  join<M extends AnyMachine = NoMachine>(
    name: string,
    options: RoleOptions & OpenOptions & Options<{ machine: M }>,
  ): Group<M>;
}

/** What `update` of a group changes. What is not named stays. */
export type GroupUpdate = Options<{
  /** The group's own secrets, as in `join`. Rotate in three steps, each on all members: `[old, new]`, `[new, old]`, `new`. */
  secret: OneOrMore<string>;
  /** Takes the place of the whole rule, with its `write` and `vote`. */
  require: GroupRule;
}>;

/** The options of `recover`. */
export type RecoverOptions = Wait & {
  /** Says that the caller knows: commands that only lost members acknowledged are lost. */
  readonly acceptDataLoss: true;
} & Options<{
    /**
     * Goes on although a leader, a majority or a newer log is in sight, or nobody answered. If others still serve,
     * there are two groups then.
     */
    force: boolean;
  }>;

/**
 * Waits for a state of this member; they resolve at once if it is so now. `online`: a leader serves, and this member
 * has caught up with it. `reaches`: this member has applied the position.
 */
export type ReplicaWhen = Conditions<"online" | "offline"> & {
  reaches(position: number, options?: Wait): Promise<void>;
};
/** Waits for a state of the group. */
export type GroupWhen = ReplicaWhen &
  Conditions<"isLeader" | "isFollower" | "noQuorum"> &
  Conditions<"leaderElected" | "leaderChanged", PeerId> & {
    leaderIs(peer: PeerId, options?: Wait): Promise<void>;
    /**
     * Resolves with the id of another group of this name, founded out of this one's sight. Both serve until an operator
     * decides (`discard`).
     */
    rival(options?: Wait): Promise<UniqueId>;
  };

/** A member's handle of one group. */
export interface Group<M extends AnyMachine = NoMachine> extends Handle, GroupStatus {
  readonly id: UniqueId;
  readonly isLeader: boolean;
  /**
   * The term of the last leader seen, and 0 before the first. Each leader has a higher one, so a database can refuse
   * writes of older terms. It keeps growing after a restore, a recovery or a full restart, and needs a 64-bit column.
   */
  readonly term: number;
  readonly members: readonly Member[];
  readonly when: GroupWhen;
  /**
   * Sends a command to the group. Resolves once a majority has it and this member has applied it. A command is applied
   * once, in the order of calls, however often it had to be sent. An election only makes the call take longer.
   *
   * @param command - at most 1 MiB when encoded
   * @param options.signal - ends the wait, not the command: if it was sent, the error is `outcome-unknown`
   * @throws `group-offline`: it was never sent, and is in `details.rejected`
   * @throws `outcome-unknown`: it was sent, and the deadline passed or the group closed. `details.receipt` is for
   *   `outcomeOf`
   * @throws `command-rejected`: the command threw a `Rejection`
   * @throws `command-failed`: the command threw something else, which is the `cause`. It had no effect
   * @throws `schema-rejected`, `not-encodable`, `too-large`, `overloaded`, `command-unsupported`, `storage-full`,
   *   `not-allowed`: it was not applied
   * @throws `machine-failed`: the machine of this member cannot go on, as when its code is too old for the group
   */
  execute<const X extends CommandOf<M>>(command: X, options?: Deadline): Promise<Positioned<CommandResult<M, X>>>;
  /**
   * Sends commands as one batch: either the log gets all of them, side by side, or none. `position` is that of the
   * last. If a command throws, the call rejects, and the others are applied all the same.
   */
  executeMany<const X extends readonly CommandOf<M>[]>(
    commands: X,
    options?: Deadline,
  ): Promise<Positioned<CommandResults<M, X>>>;
  /** As `execute`, without the result. A `Rejection` is no error here: the command took its position. */
  feed(command: CommandOf<M>, options?: Deadline): Promise<Positioned<void>>;
  /** As `executeMany`, without the results. */
  feedMany(commands: readonly CommandOf<M>[], options?: Deadline): Promise<Positioned<void>>;
  /**
   * Asks the state. See `Consistency` for what the answer has seen.
   *
   * @throws `group-offline`: no leader confirmed the read before the deadline
   */
  query<const X extends QueryOf<M>>(
    query: X,
    options?: Deadline & Options<{ consistency: Consistency }>,
  ): Promise<Positioned<QueryResult<M, X>>>;
  /**
   * Says what became of a command that ended with `outcome-unknown`. Waits until the answer is final: `undefined` means
   * that the command was not applied and never will be. Any member can be asked, also after a restart.
   *
   * `result` is that of `execute` (a list for a batch) on the node that sent the command, as long as its process lives.
   * Elsewhere it is `undefined`.
   *
   * @throws `command-rejected`: it was rejected. On other nodes the reason is `unknown`
   * @throws `outcome-unknown`: there was no final answer before the deadline, or the command is too old. The group
   *   remembers the outcomes of each process's last 32 calls
   */
  outcomeOf(receipt: Receipt, options?: Deadline): Promise<Positioned<unknown> | undefined>;
  /**
   * Runs `work` whenever this node leads, until the group closes. `signal` aborts before another node starts its own
   * `work`. If a leader is lost, the next one waits for about two election timeouts. If it hands over, the next one
   * starts at once. Work that ignores `signal`, and a process that was suspended, may go on too long: let the database
   * that it writes to refuse an older `term`.
   *
   * Work that returns is started again in the next term. If work throws before `signal` aborts, this node hands
   * leadership over, and the call rejects.
   */
  whileLeader(
    work: (leadership: { readonly term: number; readonly signal: AbortSignal }) => void | Promise<void>,
    options?: Wait,
  ): Promise<void>;
  /**
   * The commands that this member applies from now on. `reset` says that some were left out, since the reader was slow
   * or the state came by a snapshot: query it anew.
   */
  watch(options?: Wait): Subscription<Applied<M> | Reset>;
  /**
   * Asks the leader to hand over to this peer, or else to the voter whose log is longest. Resolves when this member
   * sees the new leader.
   *
   * @throws `group-offline`: there was no new leader before the deadline
   * @throws `not-allowed`: this node neither votes nor may write, or the peer does not fit `require.vote`
   */
  transferLeadership(to?: PeerId, options?: Wait): Promise<void>;
  /**
   * Takes the vote of a peer that is lost for good, where no other node can take its place. Of five voters with two lost
   * all three others are needed; after both are removed, two of three are. If the peer comes back, it follows without a
   * vote, and gets one by the usual rules. Resolves once the removal is committed.
   *
   * @throws `remove-refused`, with a `reason`: the voter may be alive, for example
   * @throws `group-offline`: no leader did it before the deadline
   * @throws `not-allowed`: this node neither votes nor may write
   */
  removeVoter(voter: PeerId, options?: Wait): Promise<void>;
  /**
   * Changes the secret or the rule of this member, for all its handles, and judges all members again. Those that do not
   * fit any more, or have proved only a forgotten secret, are cut within a second. No other connection is touched.
   * `update({})` is for a `where` that looks at a list. Nothing is stored: give the next `join` the same.
   *
   * @throws `bad-option`: nothing has changed
   */
  update(change: GroupUpdate): Promise<void>;
  /**
   * Gives up this node's vote and its copy of the state, then closes. For a node with a `dataDir` that will not come
   * back: after `close` alone the group expects it back. If the group is joined again before that, only this handle
   * closes, and the node continues as a member.
   *
   * @throws `last-voter`: no other member can take over. This one stays
   * @throws `group-offline`: no leader let the member go before the deadline. It stays
   */
  leave(options?: Wait): Promise<void>;
  /**
   * A backup: the state of this member at its present `position`, as bytes for the `from` of `join`. It works without a
   * majority, too. The bytes come in pieces of about 256 KiB, with a hash at the end. The group goes on, however slowly
   * they are read. Meanwhile the process holds a second copy of the state.
   *
   * @throws `snapshot-refused`: there is no state yet, or the machine has no snapshots
   * @throws `machine-failed`, `storage-failed`, or the reason of the signal
   */
  export(options?: Wait): AsyncIterable<Uint8Array>;
  /**
   * Begins the group anew from this member's copy, after a majority of the voters was lost for good. This member is the
   * only voter at first, and others join as they find it. State, positions and receipts go on from the whole log of
   * this member, also from entries that were not committed. Resolves once the new store is durable; the group serves a
   * moment later (`when.online`).
   *
   * Commands that only lost members held are lost. Commands that were `outcome-unknown` may be applied. No command is
   * applied twice. If a lost member comes back, it joins the new group if it holds nothing more, and else is a rival
   * (`when.rival`).
   *
   * A member that has just started first looks who is there, until its deadline. An abort has no effect once the new
   * store is in place. After an error nothing has changed.
   *
   * @throws `recover-refused`, with a `reason`
   * @throws `not-allowed`: this node does not fit `require.vote`
   * @throws `machine-failed`: the machine cannot go on, or threw at an entry that was not committed
   * @throws `storage-full`: there is no room for a second copy
   */
  recover(options: RecoverOptions): Promise<void>;
}

export type { Machine, Reset };
