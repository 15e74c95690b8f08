import { deepEqual, equal, rejects } from "node:assert/strict";
import type { CollectionGroup } from "../../../src/index.ts";
import { serve } from "../../features/gateway/kit.ts";
import { account, BE, balanceOf } from "../../features/groups/account.ts";
import { expectErrors, type Nodes, scenario } from "../../support/groups/nodes.ts";
import { testOperations } from "../operations.ts";
import { recording } from "../recordings.ts";
import { restart } from "../stored-nodes.ts";
import { AHEAD_MS, collectionsOf, parcelsOf, REQUEST } from "./depot.ts";
import type { RecordedNode } from "./record.ts";

const STORES = recording<Record<"log" | "snapshot", RecordedNode>>("0.4.0", "stores");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];

/** Checks the contents, and that the pause, the retry and the remote lock continue where 0.4.0 stopped. */
async function assertDepot(nodes: Nodes, depot: CollectionGroup, recorded: RecordedNode): Promise<void> {
  await depot.sync();
  const { parcels, ticks, orders, doors } = collectionsOf(depot);
  deepEqual(parcelsOf(depot), recorded.parcels);
  deepEqual([ticks.schedules().map(({ id }) => id), orders.get("count")], [["kept"], 1]);

  const runs: unknown[] = [];
  parcels.work((job) => void runs.push([job.id, job.attempt, job.idempotencyKey]));
  await nodes.sleep(AHEAD_MS * 0.75);
  deepEqual([runs, parcels.isPaused, await doors.tryAcquire("front")], [[], true, undefined]);
  await nodes.sleep(AHEAD_MS / 2);
  deepEqual(runs, [["retried", 2, recorded.keys["retried"]]]);
  equal((await doors.tryAcquire("front"))?.isHeld, true);
}

function expectLoggedErrors(nodes: Nodes): void {
  expectErrors(nodes, ...nodes.log.filter(({ level }) => level === "error").map(({ message }) => message));
}

for (const [name, recorded] of Object.entries(STORES)) {
  scenario(
    `collections 3 and a remote session of 0.4.0 are restored from their ${name}`,
    async (nodes) => {
      await nodes.sleep(recorded.endedMs);
      const network = await restart(nodes, recorded);
      const depot = network.collections.join("depot", { expect: 1 });
      await depot.when.online();
      deepEqual(await serve(depot).numbered(1, ...REQUEST), recorded.answers, "a repeated request is not applied");
      await assertDepot(nodes, depot, recorded);
      equal(await balanceOf(network.groups.join("account", { expect: 1, machine: account() })), 60);
    },
    SEEDS,
  );

  scenario(
    `the codec that 0.4.0 recorded in its ${name} is enforced`,
    async (nodes) => {
      const network = await restart(nodes, recorded);
      const group = network.groups.join("account", { expect: 1, machine: account({ codec: BE }) });
      await rejects(balanceOf(group), { code: "machine-failed", message: /uint16-LE/ });
      expectLoggedErrors(nodes);
    },
    SEEDS,
  );
}

scenario(
  "backups of 0.4.0 are restored on a new node, but only with their codec",
  async (nodes) => {
    const { backups, endedMs } = STORES.log;
    await nodes.sleep(endedMs);
    const { collections, groups } = await nodes.start("eve");
    await assertDepot(nodes, collections.join("depot", { expect: 1, from: [backups.depot] }), STORES.log);
    const options = { expect: 1, from: [backups.account] } as const;
    const wrong = groups.join("account", { ...options, machine: account({ codec: BE }) });
    await rejects(balanceOf(wrong), { code: "snapshot-refused", message: /uint16-LE/ });
    await wrong.close();
    equal(await balanceOf(groups.join("account", { ...options, machine: account() })), 60);
    expectLoggedErrors(nodes);
  },
  SEEDS,
);

testOperations("0.4.0", 3);
