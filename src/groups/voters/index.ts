/** Manages the set of voters: promotes learners and replaces dead voters, one change at a time. */

export { type MembershipChange, votersTarget } from "./membership.ts";
export { RestoreGate } from "./restore-gate.ts";
export { RollCall } from "./roll-call.ts";
export { type GroupView, VoterManager } from "./voter-manager.ts";
