/**
 * Group formation binds a new store to an incarnation. The member forms a group with `expect` members, is named as an initial member by
 * another, or follows an open incarnation. The decisions are pure functions (`formation-rules.ts`), and `Founder` carries them out.
 */

export { isSucceeded, restoresBefore, type Seen } from "./formation-rules.ts";
export { Founder } from "./founder.ts";
export { LostMembers } from "./lost-members.ts";
