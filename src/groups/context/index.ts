/** What all parts of a member share: its options and connections, the agreed versions and the known voters. */
export { Compatibility } from "./compatibility.ts";
export type { Activity, MemberContext, MemberOptions, StepOutcome } from "./context.ts";
export { KnownVoters } from "./known-voters.ts";
export type { PendingRestore, PendingRestores } from "./pending-restores.ts";
