import { deepEqual, equal, match } from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { parseManifest } from "../../../src/backup/save/manifest.ts";
import { run } from "../../features/operate/series-kit.ts";
import { withFolder, withNode } from "../0.7.0/folders.ts";
import { recording, withoutAdditions } from "../recordings.ts";
import type { RecordedBackups } from "./record.ts";
import { fillShop, openShop, ship } from "./shop.ts";

const { series, rotated, lostAt, shipped } = recording<RecordedBackups>("0.8.0", "backups");
const HOUR_MS = 3_600_000;

async function mosaik(...args: string[]): Promise<string> {
  const { exitCode, text } = await run(args);
  equal(exitCode, 0, text);
  return text;
}

/** Restores a shop, and returns what it ships. */
function restore(...args: string[]) {
  return withFolder({}, async (dataDir) => {
    await mosaik("restore", "--all", ...args, "--yes", "shop", "--data-dir", dataDir);
    return withNode(dataDir, (network) => ship(openShop(network)));
  });
}

/** Fills a new shop, and backs it up. */
function backUp(...args: string[]) {
  return withFolder({}, (dataDir) =>
    withNode(dataDir, async (network) => {
      const shop = openShop(network);
      await fillShop(shop);
      return { text: await mosaik("backup", "--all", ...args, "--data-dir", dataDir), shipped: await ship(shop) };
    }),
  );
}

test("a series of 0.8.0 is continued with an increment", (context) =>
  withFolder(series, async (folder) => {
    context.mock.method(Date, "now", () => Date.parse(lostAt) + HOUR_MS);
    const added = await backUp(folder, "--keep-days", "1");
    match(added.text, /^stored an increment/);
    deepEqual(await restore(folder), added.shipped);
    deepEqual(await restore(folder, "--before", /`--before (.*?)`/.exec(added.text)?.[1] ?? ""), added.shipped);
    deepEqual(await restore(folder, "--before", lostAt), shipped);
  }));

test("an increment that 0.8.0 marked does not expire, and is restored with its idempotency keys", (context) =>
  withFolder(series, async (folder) => {
    context.mock.method(Date, "now", () => Date.parse(lostAt) + 100 * HOUR_MS);
    match((await backUp(folder, "--keep-days", "1")).text, /^stored a full backup.*keeping the backup/s);
    deepEqual(await restore(folder, "--before", lostAt), shipped);
  }));

test("a folder that 0.8.0 marked survives `--keep`, and is restored with its idempotency keys", () => {
  // `--keep` spares backups from the future, so the test would otherwise depend on the clock.
  const files = Object.entries(rotated).map(([path, bytes]) => [path.replace(/^\d{4}/, "2000"), bytes] as const);
  return withFolder(Object.fromEntries(files), async (folder) => {
    const [marked = "", unmarked = ""] = new Set(files.map(([path]) => join(folder, dirname(path))));
    await backUp(folder, "--keep", "1");
    equal(existsSync(unmarked), false);
    deepEqual(await restore(marked), shipped);
    const manifest = readFileSync(join(marked, "manifest.json"), "utf8");
    deepEqual(withoutAdditions(parseManifest(manifest), JSON.parse(manifest)), JSON.parse(manifest));
  });
});
