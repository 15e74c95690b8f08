import { deepEqual, equal } from "node:assert/strict";
import type { CollectionGroup } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { testOperations } from "../operations.ts";
import { recording } from "../recordings.ts";
import { restart } from "../stored-nodes.ts";
import { AHEAD_MS, collectionsOf, LEASE_MS, mailOf, TICK_MS } from "./office.ts";
import type { RecordedNode } from "./record.ts";

const STORES = recording<Record<"log" | "snapshot", RecordedNode>>("0.3.0", "stores");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];

/** Checks the contents, and that jobs, the schedule, the followed list and deadlines continue where 0.3.0 stopped. */
async function assertOffice(nodes: Nodes, office: CollectionGroup, recorded: RecordedNode): Promise<void> {
  await office.sync();
  const { mail, ticks, index, scratch, orders, sent, sessions, cache } = collectionsOf(office);
  deepEqual(mailOf(office), recorded.mail);
  deepEqual(Object.fromEntries(sessions), { deadline: { user: "ada" }, kept: { user: "cyd" } });
  deepEqual(
    [[...sent], await cache.get("page"), scratch.counts.waiting, index.isPaused],
    [[["ada", 1]], "<p>", 0, true],
  );

  const runs: string[] = [];
  const indexed: string[] = [];
  const times: number[] = [];
  const lastTickMs = ticks.get("tick")?.dueAtMs ?? 0;
  mail.work(({ id, attempt, progress }) => `${runs.push(`${id}, attempt ${attempt}, from ${progress ?? 0}`)}`);
  index.follow(orders);
  index.work(({ value }) => void indexed.push(value));
  await index.resume();
  ticks.work(({ dueAtMs }) => void times.push(dueAtMs - lastTickMs));
  ticks.schedule("tick", TICK_MS, null);

  await nodes.sleep(LEASE_MS / 2);
  deepEqual(runs, [], "the job of the killed worker keeps its key until the lease expires");
  deepEqual(indexed, ["a", "b", "c"]);
  await nodes.sleep(LEASE_MS);
  deepEqual(runs.splice(0), [
    "running, attempt 2, from 50",
    "waiting, attempt 1, from 0",
    "blocked, attempt 1, from 0",
  ]);
  deepEqual(times.slice(0, 2), [TICK_MS, 2 * TICK_MS]);
  equal(sessions.size, 2);
  await nodes.sleep(AHEAD_MS - LEASE_MS);
  deepEqual(runs.sort(), ["delayed, attempt 1, from 0", "retried, attempt 2, from 0"]);
  deepEqual([[...sessions.keys()], await cache.get("page")], [["kept"], undefined]);
}

for (const [name, recorded] of Object.entries(STORES)) {
  scenario(
    `job queues of 0.3.0 are restored from their ${name}, with schedules, followed lists and deadlines`,
    async (nodes) => {
      await nodes.sleep(recorded.endedMs);
      await assertOffice(nodes, (await restart(nodes, recorded)).collections.join("office", { expect: 1 }), recorded);
    },
    SEEDS,
  );
}

scenario(
  "a backup of 0.3.0 is restored on a new node",
  async (nodes) => {
    const { backup, endedMs } = STORES.log;
    await nodes.sleep(endedMs);
    const network = await nodes.start("eve");
    await assertOffice(nodes, network.collections.join("office", { expect: 1, from: [backup] }), STORES.log);
  },
  SEEDS,
);

testOperations("0.3.0", 2);
