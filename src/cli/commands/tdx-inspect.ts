import { TicketObjection } from "../../discovery/index.ts";
import { type Collateral, type ParsedQuote, parseQuote, verifyQuote } from "../../tdx/quote/index.ts";
import { EXIT } from "../cli-command.ts";
import { wrongUsage } from "../failure.ts";
import { oneLine } from "../output.ts";
import type { TdxCall } from "./tdx.ts";
import { notQuote, quoteIn, readInputFile, textOf } from "./tdx-input.ts";

/** The guest attributes that affect the verdict, by their bits in TDATTRIBUTES. */
const ATTRIBUTE_NAMES: readonly (readonly [bits: bigint, name: string])[] = [
  [1n, "debug"],
  [0x70n, "profiling"],
  [1n << 17n, "service-td"],
  [1n << 28n, "sept-ve-disable"],
  [1n << 29n, "migratable"],
];

type QuoteVerdict =
  | { readonly verdict: "verified"; readonly status: string; readonly advisories: readonly string[] }
  | { readonly verdict: "unverified" | "rejected" | "undecided"; readonly reason: string };

const EXIT_CODES = { verified: EXIT.done, unverified: EXIT.done, rejected: EXIT.no, undecided: EXIT.unreachable };

/** Prints the content even if the verification fails, because it helps to find the cause. */
export async function inspectQuote(call: TdxCall): Promise<number> {
  const [, file] = call.arguments;
  if (file === undefined) throw wrongUsage("FILE is missing: mosaik tdx inspect FILE");
  const options = await verifyOptionsOf(call);
  const bytes = quoteIn(await readInputFile("FILE", file, call.signals.asked));
  const quote = parse(bytes);
  const result: QuoteVerdict =
    options === undefined
      ? { verdict: "unverified", reason: "anyone could have made this quote; pass --collateral to verify it" }
      : await verify(bytes, options);
  const { version: quoteVersion, measurements } = quote;
  const attributes = `0x${quote.attributes.toString(16).padStart(16, "0")}`;
  const flags = ATTRIBUTE_NAMES.filter(([bits]) => (quote.attributes & bits) !== 0n).map(([, name]) => name);
  const reportData = Buffer.from(quote.reportData).toString("hex");
  const rows = {
    version: quoteVersion,
    ...measurements,
    attributes: flags.length === 0 ? attributes : `${attributes} (${flags.join(", ")})`,
    reportData,
    status: statusText(result),
  };
  const text = Object.entries(rows).map(([name, value]) => oneLine(`${name.padEnd(10)}  ${value}`));
  call.output.print({ quoteVersion, measurements, attributes, flags, reportData, ...result }, text.join("\n"));
  return EXIT_CODES[result.verdict];
}

function parse(bytes: Uint8Array): ParsedQuote {
  try {
    return parseQuote(bytes);
  } catch (error) {
    throw TicketObjection.is(error) ? notQuote(error.message) : error;
  }
}

type VerifyOptions = Parameters<typeof verifyQuote>[1];

async function verifyOptionsOf({ arguments: [, file], values, signals }: TdxCall): Promise<VerifyOptions | undefined> {
  const { collateral, date, root } = values;
  if (collateral === undefined) {
    if (date === undefined && root === undefined) return undefined;
    throw wrongUsage(`\`--${date === undefined ? "root" : "date"}\` requires \`--collateral\``);
  }
  if ([file, collateral, root].filter((path) => path === "-").length > 1)
    throw wrongUsage("only one file can be read from stdin");
  const read = async (name: string, path: string): Promise<string> =>
    textOf(await readInputFile(name, path, signals.asked));
  return {
    at: date === undefined ? undefined : dateOf(date),
    collateral: /^https?:/i.test(collateral) ? collateral : collateralIn(await read("`--collateral`", collateral)),
    root: root === undefined ? undefined : await read("`--root`", root),
  };
}

/** `Date` accepts almost any text, reads a time without a zone as local, and turns February 30 into a day of March. */
function dateOf(text: string): Date {
  const [, day] = /^(\d{4}-\d\d-\d\d)(?:T[\d:.]+(?:Z|[+-]\d\d:\d\d))?$/.exec(text) ?? [];
  const date = new Date(text);
  if (day !== undefined && !Number.isNaN(date.getTime()) && new Date(day).toISOString().startsWith(day)) return date;
  throw wrongUsage("`--date` must be a date such as 2026-06-27 or 2026-06-27T12:00:00Z");
}

function collateralIn(text: string): Collateral {
  try {
    const value = JSON.parse(text);
    if (typeof value.tcb_info === "string") return value;
  } catch {
    // Reported below.
  }
  throw wrongUsage("`--collateral` must be an https URL, or a JSON file with `tcb_info` and dcap-qvl's other fields");
}

async function verify(quote: Uint8Array, options: VerifyOptions): Promise<QuoteVerdict> {
  try {
    const { status, advisories } = await verifyQuote(quote, options);
    return { verdict: "verified", status, advisories };
  } catch (error) {
    if (!TicketObjection.is(error)) throw error;
    return { verdict: error.isUndecided ? "undecided" : "rejected", reason: error.message };
  }
}

function statusText(result: QuoteVerdict): string {
  if (result.verdict !== "verified")
    return `${result.verdict === "rejected" ? "rejected" : "not verified"}: ${result.reason}`;
  const advisories = result.advisories.length === 0 ? "" : ` (${result.advisories.join(", ")})`;
  return `verified: ${result.status}${advisories}`;
}
