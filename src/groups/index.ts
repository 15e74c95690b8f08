/**
 * Groups: a state machine on several nodes, kept equal by Raft.
 *
 * The path of a command, from `execute` on one node to `apply` on all members:
 *
 * 1. `ClientCalls` (`api/`) encodes it, and makes the promise of the call: a `PendingCall` (`requests/`).
 * 2. `Proposer` (`requests/`) first opens a session, which is a log entry of its own. In it the command gets a number. The proposer sends the command
 *    again and again until this node has applied it. `LeaderRoute` (`member/`) passes it to the present leader, which may be this node.
 * 3. `AuthorCheck` and `CommandCheck` (`leading/`) let the leader take it if its author may write, and all members know such a command.
 * 4. `LeaderAppender` (`leading/`) makes log entries, in order and without repetition.
 * 5. `RaftDriver` (`driver/`) gives the entries to the Raft core, which says what to write and what to send. `StoreWriter` writes them.
 * 6. A majority has the entries on disk, so Raft commits them, and `ReplicaRunner` (`replica-runner/`) gets them on each member.
 * 7. `Replica` (`replica/`) applies them to the program's machine, and tells the outcomes to `Proposer.onBatch`. On the node where the call began, that resolves
 *    its `PendingCall`.
 *
 * A `GroupMember` (`member/`) owns the parts of one member. Its `Founder` (`formation/`) gives the store an incarnation: it founds the group with others, or follows one
 * that exists. Then a `RaftNode` (`node/`) runs on the store. Members without a vote fetch entries with a `LogFetcher` (`fetching/`).
 *
 * The folders import only those before them: `access`, `entries`, `machine`, `sessions`; `replica`; `bonds`; `snapshots`, `requests`, `fetching`; `driver`;
 * `context`, `voters`; `failed-commands`, `comparison`, `leading`; `replica-runner`; `node`; `restoring`; `formation`; `health`, `leaving`; `member`; `api`.
 * `docs/internals/groups.md` has states, frames and invariants.
 */
export type { GroupRule } from "./access/index.ts";
export type {
  Consistency,
  Deadline,
  Group,
  GroupStatus,
  Groups,
  GroupTuning,
  GroupUpdate,
  GroupWhen,
  LeadershipPreference,
  Member,
  OpenOptions,
  RecoverOptions,
  ReplicaWhen,
  Reset,
  RoleOptions,
} from "./api/index.ts";
export {
  allowUnhandledIn,
  checkTimeout,
  type GroupCode,
  GroupRegistry,
  type GroupsContext,
  groupIdOf,
  type JoinedMember,
  mayStayUnhandledIn,
  THIS_CODE,
} from "./api/index.ts";
export { GROUP_PROTOCOL } from "./bonds/index.ts";
export type { PendingRestore, PendingRestores } from "./context/index.ts";
export { KnownVoters } from "./context/index.ts";
export type { GroupMonitor, LeaderChoice, LogStart, MonitorSource } from "./driver/index.ts";
export {
  ENTRY_COMMANDS,
  ENTRY_GENESIS,
  ENTRY_OPEN,
  ENTRY_SESSION,
  encodeGenesis,
  peerOf,
  startOf,
  timeOf,
  votersOf,
} from "./entries/index.ts";
export * from "./machine/index.ts";
export { FailedCommands, Replica } from "./replica/index.ts";
export { recordedIn } from "./replica-runner/index.ts";
export { type NoLeaderReason, noLeaderBeforeDeadline, writeRefused } from "./requests/index.ts";
export { checkExport } from "./restoring/index.ts";
