// The ledger of "Coming from the Rust mosaik" runs as it is written, in a process that is killed under load.
import { equal, match, ok } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { build } from "esbuild";
import { kill, linesOf, spawnNode } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { ENTRY_POINTS, textOf } from "./programs.ts";

/** Each command deposits one cent, so the balance must equal the position. */
const LOAD = `
for (const deposit = { account: "ada", cents: 1 }; ; ) {
  console.log(JSON.stringify(await ledger.query("ada", { timeoutMs: 60_000 })));
  await Promise.all([ledger.execute(deposit), ledger.executeMany([deposit, deposit])]);
}`;

test("the guide's ledger applies each deposit once, through kills, and halts if its log is lost", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-ledger-"));
  t.after(() => rmSync(folder, { recursive: true }));
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const source = /^```ts\n(.*?)^```$/ms.exec(textOf("docs/guides/from-rust.md", "State in an outside database"))?.[1];
  const outfile = join(folder, "ledger.mjs");
  const stdin = { contents: source + LOAD, resolveDir: ROOT, loader: "ts" } as const;
  await build({
    stdin,
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    packages: "external",
    alias: ENTRY_POINTS,
  });

  const env = { DATA_DIR: folder, MOSAIK_EXPECT: "1", MOSAIK_LOG: "error" };
  let acknowledged = 0;
  for (let start = 1; start <= 4; start++) {
    const child = spawnNode([outfile], env);
    try {
      for await (const line of linesOf(child)) {
        const { position, result } = JSON.parse(line);
        equal(result, position);
        ok(result >= acknowledged);
        acknowledged = result;
        if (acknowledged >= 60 * start) break;
      }
    } finally {
      await kill(child);
    }
    ok(acknowledged >= 60 * start, "the process ran until it was killed");
  }

  rmSync(join(folder, "mosaik"), { recursive: true });
  const { stderr } = spawnSync(process.execPath, [outfile], { env, encoding: "utf8", timeout: 120_000 });
  match(stderr, /the database belongs to an earlier group/);
});
