/** What a leader does: appends commands to the log, ends sessions, hands over. Also when a voter should ask for the lead outside of Raft's own elections. */

export { AuthorCheck } from "./author-check.ts";
export { CommandCheck, type CommandsAnswer } from "./command-check.ts";
export { GroupClock } from "./group-clock.ts";
export { couldLead, LastResortLead } from "./last-resort-lead.ts";
export { LeadOffer } from "./lead-offer.ts";
export { LeaderDuties } from "./leader-duties.ts";
