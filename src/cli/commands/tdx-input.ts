// Reads the files of `mosaik tdx inspect`.
import { createReadStream } from "node:fs";
import { LIMITS } from "../../env/index.ts";
import { EXIT } from "../cli-command.ts";
import { CliFailure, wrongUsage } from "../failure.ts";
import { isPipe, readPipe } from "../pipes.ts";

/** A program before the pipe may have to start, and to wait for the host. */
const INPUT_MS = 60_000;

/** Reads a file, or stdin for `-`. @param name - the argument or option, for messages. @throws `CliFailure` */
export async function readInputFile(name: string, path: string, asked: AbortSignal): Promise<Buffer> {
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

/** Decodes UTF-8, or the UTF-16 that Windows PowerShell writes, and drops the byte order mark. */
export function textOf(bytes: Uint8Array): string {
  return new TextDecoder(bytes[0] === 0xff ? "utf-16le" : bytes[0] === 0xfe ? "utf-16be" : "utf-8").decode(bytes);
}

/** Accepts raw bytes, hex or base64. @throws `CliFailure` */
export function quoteIn(bytes: Uint8Array): Uint8Array {
  // A raw quote starts with a small 16-bit version, and no text has a zero there.
  if (bytes[1] === 0) return bytes;
  const text = textOf(bytes).replace(/[\s"']/g, "");
  if (text === "") throw notQuote("it is empty");
  const [, hex] = /^(?:0x)?([0-9a-f]+)$/i.exec(text) ?? [];
  if (hex !== undefined && hex.length % 2 !== 0) throw notQuote("it has an odd number of hex digits");
  if (hex !== undefined) return Buffer.from(hex, "hex");
  if (/^[\w+/-]+={0,2}$/.test(text)) return Buffer.from(text, "base64");
  throw notQuote("it is not a raw quote, hex or base64");
}

export function notQuote(reason: string): CliFailure {
  return new CliFailure(EXIT.no, "no-quote", `the input is not a TDX quote: ${reason}`);
}
