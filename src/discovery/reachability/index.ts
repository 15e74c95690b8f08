/** Checks whether other nodes can reach this one: neighbours dial its addresses and report the result. */
export { DialBackServer } from "./dial-back-server.ts";
export { Reachability } from "./reachability.ts";
