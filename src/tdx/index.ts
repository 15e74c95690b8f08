/**
 * `mosaik/tdx`: tickets that prove which software a peer runs in an Intel TDX guest, and images whose measurements are
 * known in advance.
 *
 * - `quote/`: the layout of a quote, and its verification up to Intel's root.
 * - `ticket/`: getting a quote from the kernel, the ticket that carries it, and its validator.
 * - `measure/`: calculating the registers from a firmware, a kernel and an initrd.
 * - `image/`: packing a service as a guest.
 */
export type { Ticket, TicketValidator } from "../discovery/index.ts";
export { buildImage, type ImageOptions } from "./image/index.ts";
export type { MeasurementRule, Measurements } from "./measurements.ts";
export {
  type Collateral,
  type CollateralSource,
  type RootOptions,
  type TcbStatus,
  verifyQuote,
} from "./quote/index.ts";
export { ownMeasurements, type QuoteOptions, tdxTicket, tdxValidator } from "./ticket/index.ts";
