// Quotes from real hardware. They are not part of the repository: docs/internals/tdx.md says where to get them.
import { readFileSync } from "node:fs";
import { join } from "node:path";

export function sample(name: string): Buffer {
  const folder = process.env["MOSAIK_TDX_SAMPLES"];
  if (!folder)
    throw new Error("set MOSAIK_TDX_SAMPLES to the folder with the sample quotes; see docs/internals/tdx.md");
  return readFileSync(join(folder, name));
}
