// Runs inside the source of 0.4.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { defineCell } from "../../../src/index.ts";
import { account, deposit } from "../../features/groups/account.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, simulated } from "../stored-nodes.ts";
import { fillDepot, parcelsOf, secret } from "./depot.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

/** What a node left behind when it was killed, and what its application had seen. */
export type RecordedNode = Awaited<ReturnType<typeof recordNode>>;

async function recordNode(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const network = await nodes.start("ada", { disk, secret });
  const options = { expect: 1, tuning: { snapshotEveryEntries } };
  const depot = network.collections.join("depot", options);
  const wallet = network.groups.join("account", { ...options, machine: account() });
  await deposit(wallet, 20);
  const seen = await fillDepot(depot);
  // Under frequent snapshots, these writes move everything before them out of the log.
  for (let count = 0; count < 16; count++) await depot.collection(Filler).set(count);
  await nodes.sleep(1_000);
  return {
    ...{ ...copyOf(disk), ...seen, endedMs: Math.ceil(nodes.nowMs()), parcels: parcelsOf(depot) },
    backups: { depot: await exportOf(depot), account: await exportOf(wallet) },
  };
}

const Filler = defineCell<number>("filler");
const output = process.argv[2] as string;
const save = saverInto(output);

save("messages", recordMessages(SAMPLES, CONSTANTS));
save("stores", {
  log: await simulated((nodes) => recordNode(nodes, 100_000)),
  snapshot: await simulated((nodes) => recordNode(nodes, 8)),
});
const operations = join(import.meta.dirname, "../../features/collections/formats-queues-3.json");
copyFileSync(operations, join(output, "operations.json"));
