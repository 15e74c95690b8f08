/**
 * Gives a new store its incarnation: the member founds a group with the others that `expect` asks for, is named by another founder, or follows an open
 * incarnation. The decisions are pure functions (`formation-rules.ts`), and the `Founder` carries them out.
 */

export { isSucceeded, restoresBefore, type Seen } from "./formation-rules.ts";
export { Founder } from "./founder.ts";
export { LostMembers } from "./lost-members.ts";
