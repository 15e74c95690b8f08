// Runs inside the source of 0.13.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { deepEqual, equal } from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { join } from "node:path";
import { run } from "../../features/operate/series-kit.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { readFolder, withFolder, withNode } from "../0.7.0/folders.ts";
import { pinnedExchanges } from "../exchanges.ts";
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, simulated } from "../stored-nodes.ts";
import { contentOf, fillBakery, openBakery } from "./bakery.ts";
import { takeWhileBehind } from "./behind.ts";
import { type Documents, SCENES } from "./inspection.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";
import { TASKS } from "./operator.ts";
import { sendTransactions, sendUpdates, takeAfterFailure } from "./requests.ts";

export type RecordedBakery = Awaited<ReturnType<typeof recordBakery>>;
export type RecordedBackup = Awaited<ReturnType<typeof recordBackup>>;

/** The backup has real times, so its deadlines must not pass while this recording is in use. */
const FIFTY_YEARS_MS = 50 * 365 * 86_400_000;

async function recordBakery(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const bakery = openBakery(await nodes.start("ada", { disk }), { snapshotEveryEntries });
  const aheadMs = 40_000;
  await fillBakery(bakery, aheadMs);
  // These move all of the above into the snapshots.
  for (let count = 0; count < 16; count++) {
    await bakery.stock.delete("unknown");
    await bakery.line.execute({ type: count % 2 === 0 ? "join" : "leave" });
    await bakery.till.execute("sell");
    await bakery.books.query("UPDATE entries SET text = text");
  }
  // The leader logs the digests meanwhile.
  await nodes.sleep(5_000);
  const stored = { ...copyOf(disk), endedMs: Math.ceil(nodes.nowMs()), content: await contentOf(bakery) };
  const exports = {
    shop: await exportOf(bakery.shop),
    line: await exportOf(bakery.line),
    till: await exportOf(bakery.till),
    books: await exportOf({ export: () => bakery.books.backup() }),
  };
  const versions = bakery.network.status().groups.map(({ name, version }) => [name, version]);
  deepEqual(Object.fromEntries(versions), { shop: 6, line: 1, till: 1, books: 4 });
  return { ...stored, aheadMs, exports };
}

function recordBackup(home: string) {
  os.hostname = () => "production";
  syncBuiltinESMExports();
  const [dataDir, folder] = [join(home, "data"), join(home, "backup")];
  return withNode(dataDir, async (network) => {
    const bakery = openBakery(network);
    await fillBakery(bakery, FIFTY_YEARS_MS);
    const { exitCode, text } = await run(["backup", "--all", folder, "--data-dir", dataDir]);
    equal(exitCode, 0, text);
    return { content: await contentOf(bakery), files: readFolder(folder) };
  });
}

async function playEach(scenes: Readonly<Record<string, (nodes: Nodes) => Promise<unknown>>>): Promise<object> {
  const results: Record<string, unknown> = {};
  for (const [name, play] of Object.entries(scenes)) results[name] = await simulated(play);
  return results;
}

const REQUESTS = {
  transactions: sendTransactions,
  updates: sendUpdates,
  behind: takeWhileBehind,
  afterFailure: takeAfterFailure,
};
const save = saverInto(process.argv[2] as string);

save("messages", recordMessages(SAMPLES, CONSTANTS));
save("gateway", pinnedExchanges());
save("requests", await playEach(REQUESTS));
save("operator", await playEach(TASKS));
const documents = (await playEach(SCENES)) as Documents;
// The CLI of 0.13.0 does not read this field, so later nodes need not send it.
Reflect.deleteProperty(Object(documents.house.listing), "hasRevision");
save("inspection", documents);
save("stores", {
  log: await simulated((nodes) => recordBakery(nodes, 100_000)),
  snapshot: await simulated((nodes) => recordBakery(nodes, 8)),
});
save("backup", await withFolder({}, recordBackup));
