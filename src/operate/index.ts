/**
 * Administers a node from its own host, through a socket in its data directory.
 *
 * Any process that can open the socket may operate the node, so `ssh` or `kubectl exec` is the login. `AdminServer`
 * listens in the node, and `askNode` connects from a different process. `messages.ts` defines the protocol, and
 * `perform-task.ts` runs the tasks.
 */
export type { CheckedBackup } from "../groups/index.ts";
export { askNode } from "./admin-client.ts";
export { AdminServer } from "./admin-server.ts";
export {
  type BackupGroup,
  type BackupListing,
  type BackupSummary,
  backUp,
  backupGroupOf,
  checkBackupClient,
  completeBackup,
  controlOutbox,
  controlOutboxRemotely,
  type DeliveryMarks,
  type OutboxRequest,
  readRevision,
} from "./backup.ts";
export type { LeavePlan } from "./leave.ts";
export { OperatorError, type OperatorRequest } from "./messages.ts";
export { type OperatedNode, performTask } from "./perform-task.ts";
export { performRemoteRecovery, type RecoveryPlan } from "./recover.ts";
export type { RemovalPlan } from "./remove-voter.ts";
export { checkBackup, checkKind, checkRoomFor, type FoundGroup, loadBackup } from "./restore.ts";
export { isPendingBackup, RESTORE_FOLDER, RestoreFolder, readPieces } from "./restore-folder.ts";
export {
  SQL_ENDPOINT,
  type SqlEndpoint,
  type SqlError,
  type SqlRequest,
  type SqlResponse,
  serveSqlTo,
  sqlErrorBodyOf,
} from "./sql-endpoint.ts";
export { checkFinished, UNFINISHED } from "./unfinished-command.ts";
export { reportUnusedBackups } from "./unused-backups.ts";
export type { VoterReport } from "./voter-lookup.ts";
