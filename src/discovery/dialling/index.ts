/**
 * Decides which peers this node dials, and when: bootstrap addresses, missing or lost neighbours, and peers that do not
 * know it yet.
 */
export { BootstrapAddresses } from "./bootstrap-addresses.ts";
export { describeFailure } from "./bootstrap-error-texts.ts";
export type { BootstrapInquiry } from "./bootstrap-inquiries.ts";
export { asSiblings } from "./bootstrap-items.ts";
export { Dialer } from "./dialer.ts";
export type { FoundAddress } from "./find-addresses.ts";
export { type DialGate, dialGateOf } from "./in-process-dial-limit.ts";
export { Introductions } from "./introductions.ts";
export { MemberQueries, type MemberQuery } from "./member-queries.ts";
export type { OpenRendezvous, Rendezvous } from "./rendezvous-types.ts";
