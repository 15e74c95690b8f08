/** Keeps this member's copy of the group's state: applies, snapshots, rebuilds it after a fault, and takes it from others if it is wrong. */
export { emptyReplica, Pause, recordedIn, replayStore } from "./replay.ts";
export { ReplicaRunner } from "./replica-runner.ts";
