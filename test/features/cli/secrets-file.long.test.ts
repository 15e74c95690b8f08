// A command either inspects the network or joins it, and both kinds must work at each step of a secret rotation.
import { equal, match } from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { defineMap, Network } from "../../../src/index.ts";
import { mosaik } from "./mosaik.ts";

const OLD = "the old secret of this test";
const NEW = "the new secret of this test";

it("commands with MOSAIK_SECRETS_FILE reach a node that has either secret, or both", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-secrets-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "secrets");
  writeFileSync(path, `\ufeff${NEW}\r\n\r\n${OLD}\r\n`);
  const network = await Network.create("shop", { secret: OLD, listen: "127.0.0.1:0", logger: false });
  context.after(() => network.close());
  await network.collections.join("stock", { expect: 1 }).collection(defineMap<string, number>("levels")).set("tea", 1);
  const env = {
    MOSAIK_NETWORK: "shop",
    MOSAIK_BOOTSTRAP: network.status().addresses.join(),
    MOSAIK_SECRETS_FILE: path,
  };
  const run = async (...args: string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await mosaik([...args, "--timeout", "30s"], env);
    equal(exitCode, 0, stderr);
    return stdout;
  };
  await run("set", "stock/levels", "tea", "42");
  match(await run("get", "stock/levels", "tea"), /42/);
  await network.update({ secret: [NEW, OLD] });
  match(await run("status"), /the secret is being rotated/);
  await network.update({ secret: NEW });
  match(await run("get", "stock/levels", "tea"), /42/);
});
