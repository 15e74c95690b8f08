/**
 * Decides which consumers connect to which producers, for streams and for services. A service's client is a consumer
 * here, and its server is a producer.
 *
 * Both sides choose, using only the catalog; no node assigns anything. `ProducerSelection` runs at the consumer and
 * picks producers that advertise the stream. `ConsumerAdmission` runs at the producer and decides which consumers may
 * connect and stay. Each side checks a peer by its newest entry, its round trip and its tickets, and checks again when
 * one of these changes.
 *
 * Both are pure: events go in, effects come out. `MatchingDriver` runs their timers and asks the ticket validators,
 * which may be slow.
 *
 * Streams and services use them through one class for each side. `DialingSide` follows the catalog and keeps the dials
 * and links of a consumer (which connects within `ConnectionCap`, or with `localLinks` on the same node).
 * `AcceptingSide` follows it for a producer.
 */
export { AcceptingSide } from "./accepting-side.ts";
export type { Candidate } from "./candidate.ts";
export { ConnectionCap } from "./connection-cap.ts";
export {
  type AdmissionDecision,
  type AdmissionEffect,
  type AdmissionOptions,
  ConsumerAdmission,
} from "./consumer-admission.ts";
export { type Dial, type DialClose, DialingSide } from "./dialing-side.ts";
export { localLinks, type PeerLink } from "./local-link.ts";
export { OnlineState } from "./online-state.ts";
export { COUNT_FIELDS, checkCount, checkPeerCount, RULE_FIELDS } from "./options.ts";
export {
  ProducerSelection,
  type ProducerSelectionEffect,
  type ProducerSelectionOptions,
} from "./producer-selection.ts";
export type { TicketVerdict } from "./ticket-review.ts";
