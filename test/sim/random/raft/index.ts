/**
 * Core runs test bare Raft members. Their network loses, doubles and reorders messages, which no real connection does.
 *
 * A run is one event queue on virtual time. Its seed decides the conditions (how lossy, how slow, how small the messages), each fault and each
 * operation. The invariants check every step from outside. They know nothing of the run, so node runs use them too.
 */
export {
  doMajoritiesMeet,
  type EntryFact,
  type InvariantName,
  InvariantViolation,
  RaftInvariants,
} from "../../../../src/sim/raft-invariants.ts";
export { type CoreRunResult, runCore } from "./run.ts";
