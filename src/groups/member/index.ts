/** This node's member of one group. `GroupMember` creates all other parts and connects them. */
export { GroupMember, type JoinOptions } from "./group-member.ts";
export { inspectMember } from "./inspect.ts";
export type { Reset, Watch } from "./member-events.ts";
export type { MemberHooks } from "./member-hooks.ts";
