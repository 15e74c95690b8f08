/**
 * Admission: decides which peers satisfy a rule.
 *
 * `evaluate-rule.ts` calls ticket validators and combines their answers, for networks, groups and streams alike.
 * `evaluate` checks a peer against a rule once. `VerdictCache` keeps the verdicts of one rule up to date.
 * `NetworkAdmission` applies the network's `require`: new links wait at its `AdmissionGate`, and the endpoint asks it
 * for all other protocols. `RuleWatches` serves the rules of groups. `TicketRenewal` keeps this node's own tickets
 * valid. `docs/internals/discovery.md` explains the design.
 */

export {
  ADMITTED,
  areSameTickets,
  bareCredentials,
  type Credentials,
  evaluate,
  evaluateTickets,
  type PeerVerdict,
  QUESTION_MS_MAX,
  REFUSED_AGAIN_MS,
  UNDECIDED_AGAIN_MS,
} from "./evaluate-rule.ts";
export { NetworkAdmission, type NetworkGate } from "./network-admission.ts";
export { type RuleWatch, RuleWatches, type RuleWatchOptions } from "./rule-watches.ts";
export { TicketRenewal } from "./ticket-renewal.ts";
