/**
 * Operating a node from its own machine, through a socket in its data directory.
 *
 * Whoever may open that socket may operate the node, so `ssh` and `kubectl exec` are the login. `OperatorDesk` listens in the node, and `askNode` asks it from
 * another process. `messages.ts` has what they say, and `group-tasks.ts` does what is asked.
 */
export { askNode } from "./ask-node.ts";
export { type OperatedNode, performTask } from "./group-tasks.ts";
export { OperatorError, type OperatorRequest } from "./messages.ts";
export { OperatorDesk } from "./operator-desk.ts";
export type { RecoveryPlan } from "./recover.ts";
export type { RemovalPlan } from "./remove.ts";
export { checkBackup, checkRoomFor, type FoundGroup } from "./restore.ts";
export { RestoreFolder, readPieces } from "./restore-folder.ts";
export type { VoterReport } from "./voter-lookup.ts";
