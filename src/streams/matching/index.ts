/**
 * Decides which consumers connect to which producers.
 *
 * Both sides choose, using only the catalog; no node assigns anything. `ProducerSelection` runs at the consumer and picks
 * producers that advertise the stream. `ConsumerAdmission` runs at the producer and decides which consumers may connect and stay.
 * Each side checks a peer by its newest entry, its round trip and its tickets, and checks again when one of these changes.
 *
 * Everything here is pure: events go in, effects come out. The driver dials, disconnects, and asks the ticket validators, which
 * may be slow.
 */
export { type AdmissionDecision, type AdmissionEffect, type AdmissionOptions, ConsumerAdmission } from "./admission.ts";
export type { Candidate } from "./candidate.ts";
export {
  ProducerSelection,
  type ProducerSelectionEffect,
  type ProducerSelectionOptions,
} from "./producer-selection.ts";
export type { TicketVerdict } from "./ticket-review.ts";
