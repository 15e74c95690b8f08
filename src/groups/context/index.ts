/** What all parts of a member share: its options and connections, the agreed versions, the known voters and its metrics. */
export { Compatibility } from "./compatibility.ts";
export type { MemberContext, MemberOptions } from "./context.ts";
export { KnownVoters } from "./known-voters.ts";
export { MemberFigures } from "./member-figures.ts";
export type { PendingRestore, PendingRestores } from "./pending-restores.ts";
