// A TDX ticket: the time of issue and the expiry in milliseconds, and the length-prefixed quote. The times and the
// length are varints. A quote of up to 8,178 bytes, without its padding, fits `LIMITS.ticketBytesMax`.
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { LIMITS } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";

/**
 * The class carries the version of the format, so a node can present an old and a new ticket during an upgrade.
 */
export const TDX_CLASS: UniqueId = UniqueId.from("mosaik/tdx/ticket/1");

/** Domain separation: other software in the guest may request quotes too. */
const DOMAIN = "mosaik tdx ticket 1\0";
/** The end of the year 9999. A later time may not be a valid `Date`. */
const TIME_MS_MAX = 253_402_300_799_000;

/** Both times come from the guest's wall clock. */
export interface TdxTicketTimes {
  readonly issuedMs: number;
  readonly untilMs: number;
}

export interface TdxTicketContent extends TdxTicketTimes {
  readonly quote: Uint8Array;
}

export function encodeTdxTicket({ issuedMs, untilMs, quote }: TdxTicketContent): Uint8Array {
  return new ByteWriter().varint(issuedMs).varint(untilMs).bytes(quote).finish();
}

/** @throws DecodeError */
export function decodeTdxTicket(bytes: Uint8Array): TdxTicketContent {
  if (bytes.length > LIMITS.ticketBytesMax) throw new DecodeError("ticket is too large");
  const reader = new ByteReader(bytes);
  const content = { issuedMs: reader.varint(), untilMs: reader.varint(), quote: reader.bytes(LIMITS.ticketBytesMax) };
  reader.end();
  if (content.untilMs <= content.issuedMs || content.untilMs > TIME_MS_MAX)
    throw new DecodeError("ticket has an invalid lifetime");
  return content;
}

/** The 64 bytes that bind a quote to a peer and to the ticket's times. */
export function reportDataFor(peer: PeerId, { issuedMs, untilMs }: TdxTicketTimes): Uint8Array {
  const bound = new ByteWriter().fixed(Buffer.from(DOMAIN)).id(peer).varint(issuedMs).varint(untilMs).finish();
  return createHash("sha512").update(bound).digest();
}
