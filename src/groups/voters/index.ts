/** Who votes: spares are added, dead voters are replaced, one at a time. */

export { type MembershipChange, votersTarget } from "./membership.ts";
export { RestoreGate } from "./restore-gate.ts";
export { RollCall } from "./roll-call.ts";
export { type GroupView, VoterManager } from "./voter-manager.ts";
