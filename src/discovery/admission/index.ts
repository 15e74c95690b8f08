/**
 * Admission: which peers fit a rule.
 *
 * `judge` asks a rule about a peer once. `Standings` keeps the answers of one rule up to date. `NetworkAdmission` applies the network's `require`: new
 * links wait at its `Entrance`, and the endpoint asks it for all other protocols. `RuleWatches` serves the rules of groups. `TicketRenewal` keeps
 * this node's own tickets valid. `docs/internals/admission.md` has the reasons.
 */
export { NetworkAdmission, type NetworkGate } from "./network-admission.ts";
export { type RuleWatch, RuleWatches, type RuleWatchOptions } from "./rule-watches.ts";
export { TicketRenewal } from "./ticket-renewal.ts";
export { bareCredentials, type Credentials, type Standing } from "./verdict.ts";
