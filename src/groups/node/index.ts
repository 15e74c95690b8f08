/** One store in one incarnation of the group, and everything that runs on it. */
export { type MemberPart, type MemberView, viewOf } from "./member-view.ts";
export type { OwningMember } from "./owning-member.ts";
export { RaftNode } from "./raft-node.ts";
