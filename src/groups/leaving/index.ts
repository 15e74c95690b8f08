/** How a member stops being a voter: graceful shutdown, `leave`, and removal by an operator. */
export { LeaveProtocol } from "./leave-protocol.ts";
export { Shutdown, type ShutdownOptions } from "./shutdown.ts";
export { VoterRemoval } from "./voter-removal.ts";
