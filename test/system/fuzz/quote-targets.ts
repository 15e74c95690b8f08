import { readFileSync } from "node:fs";
import { TicketObjection } from "../../../src/discovery/index.ts";
import { readList } from "../../../src/tdx/quote/collateral.ts";
import { parseQuote } from "../../../src/tdx/quote/parse-quote.ts";
import { QuoteScreen } from "../../../src/tdx/quote/prechecks.ts";
import { type ParsedCertificate, readPemCertificates } from "../../../src/tickets/certificates/index.ts";
import type { FuzzTarget } from "./target.ts";

/** Made by `TestPlatform` for January 2030. It is a file, so that one seed gives the same inputs. */
const PLATFORM = JSON.parse(readFileSync(new URL("../../compat/vectors/tdx-platform.json", import.meta.url), "utf8"));
const QUOTES = (PLATFORM.quotes as string[]).map((quote) => Buffer.from(quote, "base64"));
const screen = new QuoteScreen(readPemCertificates(PLATFORM.root)?.[0] as ParsedCertificate);

export const quoteTargets: readonly FuzzTarget[] = [
  {
    name: "tdx-quote",
    make: (chance) => chance.pick(QUOTES),
    decode: (bytes) => unlessObjected(() => screen.check(parseQuote(bytes), Date.UTC(2030, 0))),
  },
  {
    name: "tdx-revocation-list",
    make: () => Buffer.from(PLATFORM.collateral.pck_crl, "hex"),
    decode: (bytes) =>
      unlessObjected(() =>
        readList({ ...PLATFORM.collateral, pck_crl: Buffer.from(bytes).toString("hex") }, "pck_crl"),
      ),
  },
];

function unlessObjected(decode: () => unknown): unknown {
  try {
    return decode();
  } catch (cause) {
    if (TicketObjection.is(cause)) return undefined;
    throw cause;
  }
}
