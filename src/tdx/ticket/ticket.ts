import { Buffer } from "node:buffer";
import { types } from "node:util";
import { type Ticket, TicketObjection } from "../../discovery/index.ts";
import {
  badOption,
  checkFields,
  kindOf,
  LIMITS,
  type Options,
  orAborted,
  realEnv,
  runningEnv,
  withTimeout,
} from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { checkDuration } from "../../tickets/host/index.ts";
import type { Measurements } from "../measurements.ts";
import { parseQuote } from "../quote/index.ts";
import { ConfigfsTsm, noQuote } from "./configfs.ts";
import { encodeTdxTicket, reportDataFor, TDX_CLASS } from "./format.ts";
import { REAL_GUEST_FILES } from "./guest-files.ts";

const EXPIRES_IN_MS = 3_600_000;
/** A quote takes about a second, and the renewal starts after 60% of the lifetime. */
const EXPIRES_IN_MS_MIN = 10_000;
const REPORT_DATA_BYTES = 64;

/** How a node gets its own quote. */
export type QuoteOptions = Options<{
  /**
   * Returns a quote for 64 bytes of report data. Use it for a cloud with its own agent, or in tests. Default: the
   * kernel's configfs-tsm.
   */
  quote: (reportData: Uint8Array) => Promise<Uint8Array>;
}>;

/** Resolves with undefined outside a TDX guest. */
type QuoteSource = (reportData: Uint8Array) => Promise<Uint8Array | undefined>;

let kernel: ConfigfsTsm | undefined;

/**
 * Presents a quote of this guest that is bound to this node's id. The node renews it before it expires, and does not
 * verify it. Keep the node's key inside the guest, because a host that can read `dataDir` can impersonate the node.
 *
 * @throws `bad-option`. The returned function also rejects with it if it gets no quote, for example outside a TDX guest
 * @experimental
 */
export function tdxTicket(
  options: QuoteOptions &
    Options<{
      /** At least ten seconds. Default: one hour. */
      expiresInMs: number;
    }> = {},
): (self: PeerId) => Promise<Ticket> {
  if (typeof options === "string")
    throw badOption("tickets", "got the function `tdxTicket` itself; call it: `tdxTicket()`");
  checkFields(options, "options", ["quote", "expiresInMs"]);
  const source = sourceOf(options);
  const expiresInMs = Math.floor(checkDuration("expiresInMs", options.expiresInMs ?? EXPIRES_IN_MS, EXPIRES_IN_MS_MIN));
  return async (self) => {
    const issuedMs = runningEnv().clock.wallMs();
    const times = { issuedMs, untilMs: issuedMs + expiresInMs };
    const own = await requestQuote(source, reportDataFor(self, times));
    if (own === undefined)
      throw noQuote("this process is not running in an Intel TDX guest; pass `tdxTicket()` only to nodes inside one");
    const data = encodeTdxTicket({ ...times, quote: own.quote });
    if (data.length > LIMITS.ticketBytesMax)
      throw noQuote(`a quote of ${own.quote.length} bytes does not fit a ticket of ${LIMITS.ticketBytesMax} bytes`);
    return { class: TDX_CLASS, data, expires: new Date(times.untilMs) };
  };
}

/**
 * Returns the registers of this guest, or undefined outside a TDX guest. Pass them as `accept` to admit guests that
 * were started the same way.
 *
 * @throws `bad-option` if this is a guest but it gets no quote, for example because configfs is not mounted
 * @experimental
 */
export async function ownMeasurements(options: QuoteOptions = {}): Promise<Measurements | undefined> {
  checkFields(options, "options", ["quote"]);
  return (await requestQuote(sourceOf(options), new Uint8Array(REPORT_DATA_BYTES)))?.measurements;
}

function sourceOf({ quote }: QuoteOptions): QuoteSource {
  if (quote === undefined) {
    // Real timers keep the process alive while an application awaits its first ticket.
    kernel ??= new ConfigfsTsm(REAL_GUEST_FILES, realEnv());
    return kernel.quote.bind(kernel);
  }
  if (typeof quote !== "function") throw badOption("quote", `must be a function, got ${kindOf(quote)}`);
  const reason = (): Error => badOption("quote", `did not return within ${LIMITS.tdxQuoteMsMax / 1_000} s`);
  return (reportData) =>
    withTimeout(runningEnv(), { timeoutMs: LIMITS.tdxQuoteMsMax, reason }, async (signal) => {
      const bytes: unknown = await orAborted(Promise.resolve(quote(Uint8Array.from(reportData))), signal);
      if (types.isUint8Array(bytes)) return bytes;
      throw badOption("quote", `must return a \`Uint8Array\`, got ${kindOf(bytes)}`);
    });
}

/** Returns the quote without its padding. */
async function requestQuote(
  source: QuoteSource,
  reportData: Uint8Array,
): Promise<{ readonly quote: Uint8Array; readonly measurements: Measurements } | undefined> {
  const bytes = await source(reportData);
  if (bytes === undefined) return undefined;
  try {
    const parsed = parseQuote(bytes);
    // Some agents hash or prefix the data. Every peer would reject such a quote as copied.
    if (Buffer.compare(parsed.reportData, reportData) !== 0)
      throw noQuote("the quote has different report data than requested; pass the 64 bytes to the agent unchanged");
    return { quote: bytes.subarray(0, parsed.length), measurements: parsed.measurements };
  } catch (cause) {
    throw TicketObjection.is(cause) ? noQuote(`the result is malformed (${cause.message})`, cause) : cause;
  }
}
