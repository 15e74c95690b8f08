// Runs inside the source of 0.10.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { deepEqual } from "node:assert/strict";
import { mosaikError } from "../../../src/env/index.ts";
import { Rejection } from "../../../src/index.ts";
import { recordHistory } from "../../../src/testing/index.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, simulated } from "../stored-nodes.ts";
import { chargeAll, type Diner, deliver, openDiner, ordersMachine } from "./diner.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

export type RecordedDiner = Awaited<ReturnType<typeof recordDiner>>;

/** Leaves an order at each step between its message and its outcome. */
async function placeOrders(nodes: Nodes, diner: Diner): Promise<void> {
  const { orders, payments } = diner;
  const place = async (...names: string[]) => {
    for (const name of names) await orders.execute({ place: name });
    await nodes.sleep(2_000);
  };
  const delivery = deliver(diner, "unreported");
  const worker = payments.work(({ value }) => {
    if (value === "declined") throw new Rejection("card-declined");
    if (value === "postponed")
      throw mosaikError("machine-failed", "a deploy is in progress", { outcome: "not-applied" });
    return "paid";
  });
  await place("__proto__", "declined", "unreported", "postponed");
  await worker.close();
  await place("waiting", "cancelled", "deleted");
  await delivery.close();
  await payments.cancel("cancelled");
  await payments.delete("deleted");
  await place("undelivered");
}

/** Leaves four timers set. The ids of the two that share a time are not in the order in which they were set. */
async function setTimers({ orders }: Diner): Promise<void> {
  await orders.executeMany([
    { remind: { id: "fired", afterMs: 100 } },
    { remind: { id: "replaced", afterMs: 110_000 } },
    { remind: { id: "cancelled", afterMs: 110_000 } },
    { remind: { id: "tied/b", afterMs: 120_000 } },
    { remind: { id: "tied/a", afterMs: 120_000 } },
    { remind: { id: "late/größer", afterMs: 400_000 } },
  ]);
  await orders.executeMany([{ remind: { id: "replaced", afterMs: 130_000 } }, { forget: "cancelled" }]);
}

async function recordDiner(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const diner = openDiner(await nodes.start("ada", { disk }), { tuning: { snapshotEveryEntries } });
  await placeOrders(nodes, diner);
  await setTimers(diner);
  await nodes.sleep(1_000);
  // These change nothing, and move all of the above into the snapshots.
  for (let count = 0; count < 16; count++) {
    await diner.orders.execute({ forget: "unknown" });
    await diner.payments.delete("unknown");
  }
  // The leader logs the digests meanwhile.
  await nodes.sleep(5_000);
  deepEqual((await diner.orders.query("fired")).result, ["fired"]);
  return {
    ...copyOf(disk),
    endedMs: Math.ceil(nodes.nowMs()),
    backup: await exportOf(diner.orders),
    runs: await chargeAll(nodes, diner),
  };
}

const save = saverInto(process.argv[2] as string);

save("messages", recordMessages(SAMPLES, CONSTANTS));
save("stores", {
  log: await simulated((nodes) => recordDiner(nodes, 100_000)),
  snapshot: await simulated((nodes) => recordDiner(nodes, 8)),
});
save("histories", {
  orders: recordHistory(ordersMachine(), {
    runs: 40,
    commands(random) {
      const [kind, id] = [random(), `order ${Math.floor(random() * 5)}`];
      if (kind < 0.6) return { remind: { id, afterMs: Math.floor(random() * 5_000) } };
      return kind < 0.8 ? { forget: id } : { place: id };
    },
    queries: () => "fired",
  }),
});
