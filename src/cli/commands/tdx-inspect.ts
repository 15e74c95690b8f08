import { createReadStream } from "node:fs";
import { TicketObjection } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";
import { type Collateral, type ParsedQuote, parseQuote, verifyQuote } from "../../tdx/quote/index.ts";
import { CliFailure, EXIT, isPipe, oneLine, readPipe, utf8Text, wrongUsage } from "../../terminal/index.ts";
import type { TdxCall } from "./tdx.ts";

/** The guest attributes that affect the verdict, by their bits in TDATTRIBUTES. */
const ATTRIBUTE_NAMES: readonly (readonly [bits: bigint, name: string])[] = [
  [1n, "debug"],
  [0x70n, "profiling"],
  [1n << 17n, "service-td"],
  [1n << 28n, "sept-ve-disable"],
  [1n << 29n, "migratable"],
];

/** A program before the pipe may have to start, and to wait for the host. */
const INPUT_MS = 60_000;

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
    utf8Text(name, await readInputFile(name, path, signals.asked));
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

/**
 * Reads a file, or stdin for `-`.
 *
 * @param name - the argument or option, for messages.
 * @throws `CliFailure`
 */
async function readInputFile(name: string, path: string, asked: AbortSignal): Promise<Buffer> {
  const controller = new AbortController();
  const stop = (): void => controller.abort();
  const timer = setTimeout(stop, INPUT_MS);
  asked.addEventListener("abort", stop);
  const chunks: Uint8Array[] = [];
  let size = 0;
  try {
    const { signal } = controller;
    for await (const chunk of isPipe(path) ? readPipe(path, signal) : createReadStream(path, { signal })) {
      chunks.push(chunk);
      size += chunk.length;
      if (size > LIMITS.ticketSourceBytesMax) break;
    }
  } catch (error) {
    if (controller.signal.aborted) throw wrongUsage(`timed out waiting for ${name}`);
    throw wrongUsage(`${name} must be the path of a readable file (${(error as NodeJS.ErrnoException).code})`);
  } finally {
    clearTimeout(timer);
    asked.removeEventListener("abort", stop);
  }
  if (size > LIMITS.ticketSourceBytesMax)
    throw wrongUsage(`${name} has more than ${LIMITS.ticketSourceBytesMax} bytes`);
  return Buffer.concat(chunks);
}

/**
 * Accepts raw bytes, hex or base64.
 *
 * @throws `CliFailure`
 */
function quoteIn(bytes: Uint8Array): Uint8Array {
  // A raw quote starts with a small 16-bit version, and no text has a zero there.
  if (bytes[1] === 0) return bytes;
  const text = new TextDecoder().decode(bytes).replace(/[\s"']/g, "");
  if (text === "") throw notQuote("it is empty");
  const [, hex] = /^(?:0x)?([0-9a-f]+)$/i.exec(text) ?? [];
  if (hex !== undefined && hex.length % 2 !== 0) throw notQuote("it has an odd number of hex digits");
  if (hex !== undefined) return Buffer.from(hex, "hex");
  if (/^[\w+/-]+={0,2}$/.test(text)) return Buffer.from(text, "base64");
  throw notQuote("it is not a raw quote, hex or base64; text must be UTF-8");
}

function notQuote(reason: string): CliFailure {
  return new CliFailure(EXIT.no, "no-quote", `the input is not a TDX quote: ${reason}`);
}
