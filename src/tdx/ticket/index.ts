/**
 * The ticket that carries a quote, and its validator.
 *
 * - `configfs.ts`, `guest-files.ts`: getting a quote from the kernel.
 * - `format.ts`, `ticket.ts`: the ticket, and its binding to a peer.
 * - `measurement-rules.ts`, `validator.ts`: matching measurements, and the verdict.
 */
export { ownMeasurements, type QuoteOptions, tdxTicket } from "./ticket.ts";
export { tdxValidator } from "./validator.ts";
