// Runs inside the source of 0.8.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { equal } from "node:assert/strict";
import { join } from "node:path";
import { defineCell, type Network } from "../../../src/index.ts";
import { recordHistory } from "../../../src/testing/index.ts";
import { run } from "../../features/operate/series-kit.ts";
import { foreignCopyOf } from "../../features/sqlite/kit.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { readFolder, withFolder, withNode } from "../0.7.0/folders.ts";
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, simulated } from "../stored-nodes.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";
import { fillShop, openArchive, openShop, ship } from "./shop.ts";
import { seatsMachine, tillMachine } from "./theater.ts";

export type RecordedShop = Awaited<ReturnType<typeof recordShop>>;
export type RecordedTheater = Awaited<ReturnType<typeof recordTheater>>;
export type RecordedBackups = Awaited<ReturnType<typeof recordBackups>>;

const Filler = defineCell<number>("filler");

async function recordShop(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const network = await nodes.start("ada", { disk });
  const shop = openShop(network, { tuning: { snapshotEveryEntries } });
  await fillShop(shop);
  await openArchive(network, { from: await foreignCopyOf(shop.db) }).when.online();
  // Under frequent snapshots, these writes move the job out of the log.
  for (let count = 0; count < 16; count++) await shop.shipping.collection(Filler).set(count);
  await nodes.sleep(5_000);
  return { ...copyOf(disk), endedMs: Math.ceil(nodes.nowMs()), shipped: await ship(shop) };
}

async function recordTheater(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const { groups } = await nodes.start("ada", { disk });
  const options = { expect: 1, tuning: { snapshotEveryEntries } };
  const seats = groups.join("seats", { ...options, machine: seatsMachine() });
  const till = groups.join("till", { ...options, machine: tillMachine() });
  for (let seat = 0; seat < 20; seat++) {
    await seats.execute({ sell: seat });
    await till.execute({ type: seat % 4 === 3 ? "refund" : "sell" });
  }
  // The leader logs the digests meanwhile.
  await nodes.sleep(5_000);
  return {
    ...copyOf(disk),
    endedMs: Math.ceil(nodes.nowMs()),
    prices: (await seats.query("prices")).result,
    cents: (await till.query(null)).result,
    backup: await exportOf(seats),
  };
}

/** Backs up a new shop, the filled shop, and a shop that has lost its disk. The third backup marks the second. */
async function recordBackups(home: string) {
  const [series, rotated] = [join(home, "series"), join(home, "rotated")];
  const backUp = async (network: Network, dataDir: string): Promise<void> => {
    network.collections.join("scratch", { expect: 1 });
    await network.when.ready();
    for (const target of [
      [series, "--keep-days", "7"],
      [rotated, "--keep", "1"],
    ]) {
      const { exitCode, text } = await run([
        "backup",
        "--all",
        ...target,
        "--except",
        "scratch",
        "--data-dir",
        dataDir,
      ]);
      equal(exitCode, 0, text);
    }
  };
  const [lost, empty] = [join(home, "lost"), join(home, "empty")];
  const filled = await withNode(lost, async (network) => {
    const shop = openShop(network);
    await backUp(network, lost);
    await fillShop(shop);
    await backUp(network, lost);
    return { lostAt: new Date().toISOString(), shipped: await ship(shop) };
  });
  await withNode(empty, (network) => {
    openShop(network);
    return backUp(network, empty);
  });
  return { ...filled, series: readFolder(series), rotated: readFolder(rotated) };
}

async function recordStores<T>(record: (nodes: Nodes, snapshotEveryEntries: number) => Promise<T>) {
  return {
    log: await simulated((nodes) => record(nodes, 100_000)),
    snapshot: await simulated((nodes) => record(nodes, 8)),
  };
}

const save = saverInto(process.argv[2] as string);

save("messages", recordMessages(SAMPLES, CONSTANTS));
save("stores", await recordStores(recordShop));
save("theater", await recordStores(recordTheater));
save("histories", {
  seats: recordHistory(seatsMachine(), {
    runs: 20,
    commands: (random) => ({ sell: Math.ceil(random() * 10) }),
    queries: () => "prices",
  }),
  till: recordHistory(tillMachine(), {
    runs: 20,
    commands: (random) => ({ type: random() < 0.3 ? "refund" : "sell" }) as const,
  }),
});
save("backups", await withFolder({}, recordBackups));
