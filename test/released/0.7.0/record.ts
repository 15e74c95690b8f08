// Runs inside the source of 0.7.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { equal } from "node:assert/strict";
import { join } from "node:path";
import { mosaik } from "../../features/cli/mosaik.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { recordDatabase } from "../0.5.0/record-database.ts";
import { writeMigrations } from "../0.6.0/record-database.ts";
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, simulated } from "../stored-nodes.ts";
import { recordCustomStores } from "./custom-stores.ts";
import { readFolder, withFolder, withNode } from "./folders.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";
import { writeAdditions } from "./record-database.ts";
import { fillShop, openShop } from "./shop.ts";
import { replayUploads } from "./uploads.ts";

/** What a node left behind when it was killed. */
export type RecordedNode = Awaited<ReturnType<typeof recordNode>>;

async function recordNode(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  await fillShop(openShop(await nodes.start("ada", { disk }), { tuning: { snapshotEveryEntries } }));
  await nodes.sleep(5_000);
  return { ...copyOf(disk), endedMs: Math.ceil(nodes.nowMs()) };
}

function recordBackup(home: string) {
  const [dataDir, backup] = [join(home, "data"), join(home, "backup")];
  return withNode(dataDir, async (network) => {
    await fillShop(openShop(network));
    const { exitCode, stderr } = await mosaik(["backup", "--all", backup, "--data-dir", dataDir]);
    equal(exitCode, 0, stderr);
    return readFolder(backup);
  });
}

const save = saverInto(process.argv[2] as string);

save("messages", recordMessages(SAMPLES, CONSTANTS));
save("database", recordDatabase(writeMigrations, writeAdditions));
save("uploads", replayUploads());
save("stores", {
  log: await simulated((nodes) => recordNode(nodes, 100_000)),
  snapshot: await simulated((nodes) => recordNode(nodes, 8)),
});
save("backup", await withFolder({}, recordBackup));
save("custom-stores", await withFolder({}, recordCustomStores));
