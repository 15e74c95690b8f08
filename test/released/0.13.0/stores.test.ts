import { deepEqual, equal, rejects } from "node:assert/strict";
import { halted } from "../../features/groups/bookings-kit.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { recording, withoutAdditions } from "../recordings.ts";
import { restart } from "../stored-nodes.ts";
import { type Bakery, contentOf, openBakery, tillMachine } from "./bakery.ts";
import type { RecordedBakery } from "./record.ts";

const stores = recording<Record<"log" | "snapshot", RecordedBakery>>("0.13.0", "stores");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];

async function assertWrites({ stock, line, till, books }: Bakery): Promise<void> {
  await rejects(stock.increment("rolls", -1), { code: "schema-rejected" });
  equal((await stock.increment("rolls", -0.5)).result, 0);
  await line.execute({ type: "leave" });
  equal((await line.query(null)).result, 0);
  equal((await till.execute("sell")).result, 19 * 300);
  await rejects(books.query("INSERT INTO entries VALUES ('passed')"), /UNIQUE/);
  await books.query("INSERT INTO entries VALUES ('new')");
}

async function assertJobs(nodes: Nodes, { stock, steps, hooks }: Bakery, aheadMs: number): Promise<void> {
  const runs: string[] = [];
  for (const queue of [steps, hooks]) queue.work(({ id }) => void runs.push(id));
  const ranAfter = async (step: Promise<unknown>): Promise<string[]> => {
    await step;
    await nodes.sleep(1_000);
    return runs.splice(0).sort();
  };
  deepEqual(await ranAfter(Promise.resolve()), ["anyway", "next"]);
  deepEqual(await ranAfter(steps.retry("broken")), ["broken", "retried"]);
  deepEqual(await ranAfter(steps.retry("failed")), ["failed"]);
  equal(stock.has("cakes"), true);
  deepEqual(await ranAfter(nodes.sleep(aheadMs)), ["refused"]);
  equal(stock.has("cakes"), false);
}

const OPENINGS: Readonly<Record<string, [RecordedBakery, (nodes: Nodes) => Promise<Bakery>]>> = {
  "a log": [stores.log, async (nodes) => openBakery(await restart(nodes, stores.log))],
  "a snapshot": [stores.snapshot, async (nodes) => openBakery(await restart(nodes, stores.snapshot))],
  "an export": [
    stores.log,
    async (nodes) => openBakery(await nodes.start("eve", { hasUnseenHistory: true }), {}, stores.log.exports),
  ],
};

for (const [source, [{ endedMs, content, aheadMs }, open]] of Object.entries(OPENINGS)) {
  const play = async (nodes: Nodes): Promise<void> => {
    await nodes.sleep(endedMs);
    const bakery = await open(nodes);
    deepEqual(withoutAdditions(await contentOf(bakery), content), content);
    // An export does not have the group's agreement.
    const line = bakery.network.status().groups.find(({ name }) => name === "line");
    if (source !== "an export") deepEqual(line?.requiredCommands, ["join", "leave"]);
    await assertWrites(bakery);
    await assertJobs(nodes, bakery, aheadMs);
  };
  scenario(`${source} of 0.13.0 has its content, takes writes, and continues its flows and retries`, play, SEEDS);
}

scenario(
  "the digests in a log of 0.13.0 halt a member whose command has changed",
  async (nodes) => {
    const network = await restart(nodes, stores.log);
    await halted(nodes, network.groups.join("till", { expect: 1, machine: tillMachine(400) }), /cents/);
  },
  SEEDS,
);
