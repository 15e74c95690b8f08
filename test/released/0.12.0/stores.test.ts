import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { recording, withoutAdditions } from "../recordings.ts";
import { restart } from "../stored-nodes.ts";
import { contentOf, failIfBroken, type Market, openMarket } from "./market.ts";
import type { RecordedMarket } from "./record.ts";

const stores = recording<Record<"log" | "snapshot", RecordedMarket>>("0.12.0", "stores");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];

async function assertContent(nodes: Nodes, market: Market, { content, token }: RecordedMarket): Promise<void> {
  deepEqual(withoutAdditions(await contentOf(market), content), content);
  ok((await market.doors.acquire("front")).token > token);
  // The export of this group has version 1, which lacks `expiresAt`.
  await market.sessions.set("deadline", "eve", { expiresAt: nodes.world.env("ada").clock.wallMs() + 1_000 });
  await market.till.execute({ type: "refund", cents: 1 });
  equal((await market.till.query(null)).result.cents, 999);
  await rejects(market.ledger.query("INSERT INTO sales (item) VALUES ('tea')"), /UNIQUE/);
  await market.ledger.query("INSERT INTO sales (item) VALUES ('milk')");
  deepEqual((await market.ledger.query("PRAGMA integrity_check")).rows, [{ integrity_check: "ok" }]);
}

async function assertDeadlines(nodes: Nodes, { sessions, till }: Market, { aheadMs }: RecordedMarket): Promise<void> {
  const read = async () => [[...sessions.keys()], (await till.query(null)).result.fired];
  await nodes.sleep(aheadMs * 0.25);
  deepEqual(await read(), [["kept", "ttl", "touched"], []]);
  await nodes.sleep(aheadMs * 0.5);
  deepEqual(await read(), [["kept", "ttl", "touched"], ["early"]]);
  await nodes.sleep(aheadMs * 0.5);
  deepEqual(await read(), [["kept"], ["early", "late"]]);
}

async function assertJobs(nodes: Nodes, { steps }: Market): Promise<void> {
  const runs: { id: string; atMs: number }[] = [];
  const run = async ({ id }: { id: string }): Promise<void> => {
    runs.push({ id, atMs: nodes.nowMs() });
    await nodes.sleep(1_000);
    failIfBroken(id);
  };
  steps.work(run, { concurrency: 10 });
  await nodes.sleep(30_000);
  deepEqual(runs.map(({ id }) => id).sort(), [
    ...["after built", "after pending"],
    ...["broken later", "first", "pending", "second", "third"],
  ]);
  const startOf = (id: string): number => Number(runs.find((one) => one.id === id)?.atMs);
  ok(startOf("after pending") - startOf("pending") >= 1_000);
  for (const id of ["after broken", "after broken later"])
    deepEqual(steps.get(id)?.failure?.reason, "dependency-failed");
  ok(startOf("second") - startOf("first") > 4_900 && startOf("third") - startOf("second") > 4_900);
}

const OPENINGS: Readonly<Record<string, [RecordedMarket, (nodes: Nodes) => Promise<Market>]>> = {
  "a log": [stores.log, async (nodes) => openMarket(await restart(nodes, stores.log))],
  "a snapshot": [stores.snapshot, async (nodes) => openMarket(await restart(nodes, stores.snapshot))],
  "an export": [
    stores.log,
    async (nodes) => openMarket(await nodes.start("eve", { hasUnseenHistory: true }), {}, stores.log.exports),
  ],
};

for (const [source, [recorded, open]] of Object.entries(OPENINGS)) {
  for (const [what, check] of Object.entries({
    "has its entries, jobs, state and rows, and takes writes": assertContent,
    "ends each TTL and fires each timer on time": assertDeadlines,
    "runs each job once, after the job that it waits for and within the limit of its key": assertJobs,
  })) {
    const play = async (nodes: Nodes): Promise<void> => {
      await nodes.sleep(recorded.endedMs);
      await check(nodes, await open(nodes), recorded);
    };
    scenario(`${source} of 0.12.0 ${what}`, play, SEEDS);
  }
}
