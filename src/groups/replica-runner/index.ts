/** Maintains this member's replica: applies entries, takes snapshots, rebuilds the state after a fault, and copies it from others if it has diverged. */
export { emptyReplica, recordedIn, replayStore } from "./replay.ts";
export { ReplicaRunner } from "./replica-runner.ts";
