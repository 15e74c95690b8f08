import { equal, ok } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { SEEDS } from "../../support/seeds.ts";
import { chainCases } from "./chains.ts";
import { tool } from "./programs.ts";

const VERIFY = "verify -partial_chain -trusted roots.pem -untrusted chain.pem leaf.pem".split(" ");
const { path } = tool("openssl");
const parent = mkdtempSync(join(tmpdir(), "mosaik-chains-"));
after(() => rmSync(parent, { recursive: true, force: true }));

for (const seed of SEEDS) {
  // OpenSSL does not backtrack, so it may reject a valid chain in which several certificates have the same subject.
  it(`we accept every chain that openssl accepts, and no other linear one (seed ${seed})`, async () => {
    const compared = new Set<boolean>();
    for (const { folder, isAccepted, isLinear } of await chainCases(parent, seed, 80)) {
      const { status, stderr } = spawnSync(path, VERIFY, { cwd: folder, encoding: "utf8", timeout: 60_000 });
      if (isLinear || status === 0) equal(isAccepted, status === 0, `${folder}: ${stderr}`);
      if (isLinear) compared.add(isAccepted);
    }
    ok(compared.has(true) && compared.has(false));
  });
}
