// Runs inside the source of 0.9.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { equal } from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { join } from "node:path";
import { recordHistory } from "../../../src/testing/index.ts";
import { run } from "../../features/operate/series-kit.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { readFolder, withFolder, withNode } from "../0.7.0/folders.ts";
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, simulated } from "../stored-nodes.ts";
import { auctionsMachine, deliver, openHouse, sendMails } from "./house.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

export type RecordedHouse = Awaited<ReturnType<typeof recordHouse>>;
export type RecordedBackups = Awaited<ReturnType<typeof recordBackups>>;

/** More than the keys that a delivery remembers, so that only the position and part of the first messages show that they were delivered. */
const BIDDERS = 120;

/** Leaves the messages of one command in the queue, and those of the later ones in the outbox. */
async function recordHouse(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const house = openHouse(await nodes.start("ada", { disk }), { tuning: { snapshotEveryEntries } });
  await house.auctions.execute({ close: { lot: "vase", bidders: BIDDERS } });
  const undelivered = copyOf(disk);
  await deliver(house, BIDDERS);
  for (let lot = 0; lot < 16; lot++) await house.auctions.execute({ close: { lot: `lot ${lot}`, bidders: 1 } });
  // The leader logs the digests meanwhile.
  await nodes.sleep(5_000);
  return {
    ...copyOf(disk),
    /** The files of the state machine from before the delivery. */
    undelivered: Object.fromEntries(
      Object.entries(undelivered.files).filter(([path]) => path.includes(house.auctions.id)),
    ),
    groupId: house.auctions.id,
    endedMs: Math.ceil(nodes.nowMs()),
    closedAtMs: (await house.auctions.query("closedAtMs")).result,
    backup: await exportOf(house.auctions),
    sent: await sendMails(house),
  };
}

async function backUp(host: string, dataDir: string, ...target: string[]): Promise<void> {
  os.hostname = () => host;
  syncBuiltinESMExports();
  const { exitCode, text } = await run(["backup", "--all", ...target, "--data-dir", dataDir]);
  equal(exitCode, 0, text);
}

/** Production writes to a series, staging writes to it too, and production continues. */
function recordBackups(home: string) {
  const pathOf = (name: string): string => join(home, name);
  const addPoint = (host: string) => backUp(host, pathOf(host), pathOf("series"), "--keep-days", "7");
  return withNode(pathOf("production"), async (network) => {
    const house = openHouse(network);
    await house.auctions.execute({ close: { lot: "vase", bidders: 2 } });
    await deliver(house, 2);
    await addPoint("production");
    await withNode(pathOf("staging"), async (staging) => {
      openHouse(staging);
      await staging.when.ready();
      await addPoint("staging");
    });
    await house.auctions.execute({ close: { lot: "lamp", bidders: 2 } });
    await addPoint("production");
    await backUp("production", pathOf("production"), pathOf("plain"));
    return { series: readFolder(pathOf("series")), plain: readFolder(pathOf("plain")), sent: await sendMails(house) };
  });
}

const save = saverInto(process.argv[2] as string);

save("messages", recordMessages(SAMPLES, CONSTANTS));
save("stores", {
  log: await simulated((nodes) => recordHouse(nodes, 100_000)),
  snapshot: await simulated((nodes) => recordHouse(nodes, 8)),
});
save("histories", {
  auctions: recordHistory(auctionsMachine(), {
    runs: 10,
    commands: (random) => ({ close: { lot: "vase", bidders: Math.floor(random() * 3) } }),
  }),
});
save("backups", await withFolder({}, recordBackups));
