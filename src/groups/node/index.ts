/** One store in one incarnation of the group, and everything that runs on it. */
export type { MemberView } from "./member-view.ts";
export { RaftNode } from "./raft-node.ts";
