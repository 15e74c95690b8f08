/**
 * The replicated state: the application's state machine, the sessions and the position. The `Applier` applies committed entries to it, the `Snapshotter` writes
 * it to the store in slices, and the `SnapshotDecoder` reads it back.
 */
export { Applier } from "./applier.ts";
export { Chunker } from "./chunker.ts";
export { digestOf } from "./digest.ts";
export { FailedCommands } from "./failed-commands.ts";
export type { LogPin } from "./log-pins.ts";
export {
  type AppliedBatch,
  type AppliedCommand,
  type AppliedRepeats,
  type CommandEffect,
  type FailedCommand,
  type MachineFailure,
  machineFailed,
  Replica,
  type ReplicaEvents,
  repeatAt,
} from "./replica.ts";
export { nextTurn, Pause } from "./slices.ts";
export {
  encodeSnapshot,
  endWithoutChunks,
  type FormerIncarnation,
  headPartLength,
  PART_PREFIX_BYTES,
  type ReplicaState,
  readOrigins,
  SnapshotDecoder,
  writeOrigins,
} from "./snapshot-format.ts";
export { Snapshotter, type WritingTurns } from "./snapshotter.ts";
export { READING_MS_MAX, stateDigest } from "./state-digest.ts";
