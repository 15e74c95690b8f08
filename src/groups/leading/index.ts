/** The leader's work: appending commands, ending sessions and transferring leadership. Also decides when a voter should ask to lead outside of elections. */

export { AuthorCheck } from "./author-check.ts";
export { CommandCheck, type CommandsAnswer } from "./command-check.ts";
export { GroupClock } from "./group-clock.ts";
export { couldLead, LastResortLead } from "./last-resort-lead.ts";
export { LeadOffer } from "./lead-offer.ts";
export { LeaderDuties } from "./leader-duties.ts";
