// Text on standard input. Windows PowerShell writes UTF-16, and older tools write Latin-1.
import { isUtf8 } from "node:buffer";
import { Transform } from "node:stream";
import { TextDecoder } from "node:util";
import { wrongUsage } from "./failure.ts";

/** Converts UTF-16 with a byte order mark to UTF-8, and leaves other input unchanged. */
export function fromUtf16(): Transform {
  let decoder: TextDecoder | null | undefined;
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      // Neither byte occurs in UTF-8, so the first byte of the mark is enough.
      if (decoder === undefined)
        decoder = (chunk[0] ?? 0) < 0xfe ? null : new TextDecoder(chunk[0] === 0xff ? "utf-16le" : "utf-16be");
      done(null, decoder === null ? chunk : decoder.decode(chunk, { stream: true }));
    },
    flush: (done) => done(null, decoder?.decode()),
  });
}

/** @throws `CliFailure`, because decoding would silently replace the invalid bytes */
export function utf8Text(what: string, bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  throw wrongUsage(`${what} is not valid UTF-8: convert it, for example with \`iconv -f latin1 -t utf-8\``);
}
