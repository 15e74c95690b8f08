// Quotes from real hardware. They are not part of the repository, so the tests that read them are manual, and no workflow runs them.
//
// Copy the files of `sample/` in Phala-Network/dcap-qvl into a folder. Add `cos-113-quote` and `cos-113-event-log` from the test data of
// google/go-tdx-guest. Then run:
//
//     MOSAIK_TDX_SAMPLES=FOLDER npm run test:full -- --only tdx-samples
import { readFileSync } from "node:fs";
import { join } from "node:path";

export function sample(name: string): Buffer {
  const folder = process.env["MOSAIK_TDX_SAMPLES"];
  if (!folder)
    throw new Error("set MOSAIK_TDX_SAMPLES to the folder with the sample quotes; see test/features/tdx/samples.ts");
  return readFileSync(join(folder, name));
}
