import { LIMITS } from "../env/index.ts";
import { isStandardInput, readPipe, utf8Text, wrongUsage } from "../terminal/index.ts";

/** JSON takes more bytes than the encoded value, whose size the library checks. */
const INPUT_BYTES_MAX = 4 * LIMITS.callValueBytesMax;

/**
 * Returns the text of an argument, or all of standard input if the argument is `-`.
 *
 * @param what - names the argument in an error
 * @throws `CliFailure`
 */
export async function readArgument(what: string, argument: string, signal: AbortSignal): Promise<string> {
  if (!isStandardInput(argument)) return argument;
  if (process.stdin.isTTY) throw wrongUsage(`pass ${what} as an argument, or pipe it into this command`);
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of readPipe("-", signal)) {
    bytes += chunk.length;
    if (bytes > INPUT_BYTES_MAX)
      throw wrongUsage(`standard input has more than ${INPUT_BYTES_MAX} bytes: send a smaller request`);
    chunks.push(chunk);
  }
  return utf8Text(what, Buffer.concat(chunks));
}
