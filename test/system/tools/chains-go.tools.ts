import { deepEqual, ok } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { SEEDS } from "../../support/seeds.ts";
import { chainCases } from "./chains.ts";
import { tool } from "./programs.ts";

const parent = mkdtempSync(join(tmpdir(), "mosaik-go-"));
after(() => rmSync(parent, { recursive: true, force: true }));

for (const seed of SEEDS) {
  it(`Go's crypto/x509 accepts exactly the chains that we accept (seed ${seed})`, async () => {
    const cases = await chainCases(parent, seed, 200);
    const args = ["run", join(import.meta.dirname, "verify-chains.go"), ...cases.map(({ folder }) => folder)];
    const env = { ...process.env, GOTOOLCHAIN: "local", GOPROXY: "off", CGO_ENABLED: "0" };
    const verdicts = execFileSync(tool("go").path, args, { env, encoding: "utf8", timeout: 180_000 }).split("\n");
    deepEqual(
      cases.filter(({ isAccepted }, at) => `${isAccepted}` !== verdicts[at]),
      [],
    );
    for (const verdict of [true, false]) ok(cases.filter(({ isAccepted }) => isAccepted === verdict).length > 20);
  });
}
