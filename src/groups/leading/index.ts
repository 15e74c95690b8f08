/** The leader's work: appending commands, ending sessions and transferring leadership. Also decides when leadership should move outside of elections. */

export { AuthorCheck } from "./author-check.ts";
export { supportsSpreading } from "./chosen-leader.ts";
export { CommandCheck, type CommandsAnswer } from "./command-check.ts";
export { DelayedAppends } from "./delayed-appends.ts";
export { GroupClock } from "./group-clock.ts";
export { couldLead, LastResortLead } from "./last-resort-lead.ts";
export { LeadOffer } from "./lead-offer.ts";
export { LeaderDuties } from "./leader-duties.ts";
export { LeaderSpreader } from "./leader-spreader.ts";
export { SpreadMember } from "./spread-member.ts";
