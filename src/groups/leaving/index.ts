/** How a member stops being a voter: graceful shutdown, `leave`, and removal by an operator. */
export { LeaveProtocol } from "./leave-protocol.ts";
export { Shutdown } from "./shutdown.ts";
export { VoterRemoval } from "./voter-removal.ts";
