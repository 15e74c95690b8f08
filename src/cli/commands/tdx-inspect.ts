import { EXIT } from "../cli-command.ts";
import { wrongUsage } from "../failure.ts";
import type { TdxCall } from "./tdx.ts";
import { quoteIn, readInputFile } from "./tdx-input.ts";

export async function inspectQuote({ arguments: [, file], output, signals }: TdxCall): Promise<number> {
  if (file === undefined) throw wrongUsage("FILE is missing: mosaik tdx inspect FILE");
  const quote = quoteIn(await readInputFile("FILE", file, signals.asked));
  output.print({ bytes: quote.length }, `${quote.length} bytes, not verified`);
  return EXIT.done;
}
