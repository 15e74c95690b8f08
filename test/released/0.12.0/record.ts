// Runs inside the source of 0.12.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { equal } from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { join } from "node:path";
import { ExportReader } from "../../../src/groups/formation/state-export.ts";
import { run } from "../../features/operate/series-kit.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { readFolder, withFolder, withNode } from "../0.7.0/folders.ts";
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, simulated } from "../stored-nodes.ts";
import { contentOf, fillMarket, openMarket } from "./market.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

export type RecordedMarket = Awaited<ReturnType<typeof recordMarket>>;
export type RecordedBackups = Awaited<ReturnType<typeof recordBackups>>;

/** The backups have real times, so their deadlines must not pass while this recording is in use. */
const FIFTY_YEARS_MS = 50 * 365 * 86_400_000;

function versionOf(backup: Uint8Array): number {
  const reader = new ExportReader({ add() {}, [Symbol.iterator]: () => [].values() });
  reader.push(backup);
  return reader.end().machine.version;
}

async function recordMarket(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const market = openMarket(await nodes.start("ada", { disk }), { snapshotEveryEntries });
  const aheadMs = 120_000;
  const token = await fillMarket(market, aheadMs);
  // These change nothing, and move all of the above into the snapshots.
  for (let count = 0; count < 16; count++) {
    await market.sessions.delete("unknown");
    await market.steps.delete("unknown");
    await market.till.execute({ type: count % 2 === 0 ? "sell" : "refund", cents: 1 });
    await market.ledger.query("UPDATE sales SET price = price");
  }
  // The leader logs the digests meanwhile.
  await nodes.sleep(5_000);
  const stored = { ...copyOf(disk), endedMs: Math.ceil(nodes.nowMs()), content: await contentOf(market) };
  const exports = {
    front: await exportOf(market.front),
    jobs: await exportOf(market.jobs),
    till: await exportOf(market.till),
    ledger: await exportOf({ export: () => market.ledger.backup() }),
  };
  equal(versionOf(exports.front), 1, "0.12.0 lowers an export of maps and locks to version 1");
  return { ...stored, aheadMs, token, exports };
}

/** The series has a point of the empty market, so its second one is an increment. */
function recordBackups(home: string) {
  os.hostname = () => "production";
  syncBuiltinESMExports();
  const [dataDir, series, plain] = [join(home, "data"), join(home, "series"), join(home, "plain")];
  const backUp = async (...target: string[]): Promise<void> => {
    const { exitCode, text } = await run(["backup", "--all", ...target, "--data-dir", dataDir]);
    equal(exitCode, 0, text);
  };
  return withNode(dataDir, async (network) => {
    const market = openMarket(network);
    await network.when.ready();
    await backUp(series, "--keep-days", "7");
    await fillMarket(market, FIFTY_YEARS_MS);
    await backUp(series, "--keep-days", "7");
    await backUp(plain);
    return { content: await contentOf(market), series: readFolder(series), plain: readFolder(plain) };
  });
}

const save = saverInto(process.argv[2] as string);

save("messages", recordMessages(SAMPLES, CONSTANTS));
save("stores", {
  log: await simulated((nodes) => recordMarket(nodes, 100_000)),
  snapshot: await simulated((nodes) => recordMarket(nodes, 8)),
});
save("backups", await withFolder({}, recordBackups));
