// What 0.3.0 derives asynchronously: a TDX ticket from a quote, and the key of mDNS and the DHT from a secret.
import { UniqueId } from "../../../src/identity/index.ts";
import { REAL_HOST } from "../../../src/rendezvous/real-host.ts";
import { keyOf } from "../../../src/rendezvous/search-per-secret.ts";
import { tdxTicket } from "../../../src/tdx/index.ts";
import { PEER } from "../../support/access/verdicts.ts";
import { onVirtualTime } from "../0.2.0/tickets.ts";
import { hex } from "../recordings.ts";

export const rendezvousKey = async (): Promise<string> =>
  hex(await keyOf(REAL_HOST, UniqueId.from("shop"), "a throwaway secret"));

/** Issues a ticket for the first hour of 2026. It fails unless the quote binds the report data that the ticket needs. */
export async function issueTdxTicket(quote: Uint8Array) {
  const ticket = await onVirtualTime(0, () => tdxTicket({ quote: async () => quote })(PEER.id));
  return { class: ticket.class, data: hex(ticket.data) };
}
