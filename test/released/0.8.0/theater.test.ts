import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { checkHistory } from "../../../src/testing/index.ts";
import { reporters } from "../../features/groups/bookings-kit.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { recording } from "../recordings.ts";
import { restart } from "../stored-nodes.ts";
import type { RecordedTheater } from "./record.ts";
import { seatsMachine, tillMachine } from "./theater.ts";

const stores = recording<Record<"log" | "snapshot", RecordedTheater>>("0.8.0", "theater");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];

async function deploy(nodes: Nodes, recorded: RecordedTheater, price?: number) {
  await nodes.sleep(recorded.endedMs);
  const network = await restart(nodes, recorded);
  const seats = network.groups.join("seats", { expect: 1, machine: seatsMachine(price, { waiting: [] }) });
  const till = network.groups.join("till", { expect: 1, machine: tillMachine(price) });
  await network.when.ready();
  await nodes.sleep(1_000);
  return { seats, till };
}

for (const [name, recorded] of Object.entries(stores)) {
  scenario(
    `a ${name} of 0.8.0 restores the same state, and gets a new field but not a deleted one`,
    async (nodes) => {
      const { seats, till } = await deploy(nodes, recorded);
      deepEqual((await seats.query("prices")).result, recorded.prices);
      deepEqual((await seats.query("fields")).result, ["sold", "waiting"]);
      await till.executeMany([{ type: "sell" }, { type: "refund" }]);
      equal((await till.query(null)).result, recorded.cents);
      deepEqual(reporters(nodes), []);
    },
    SEEDS,
  );
}

scenario(
  "the digests that 0.8.0 logged reveal a changed rule in both state machines",
  async (nodes) => {
    await deploy(nodes, stores.log, 1_500);
    deepEqual(reporters(nodes), ["ada", "ada"]);
  },
  SEEDS,
);

scenario("an export of 0.8.0 gets a new field, and is not migrated again", async (nodes) => {
  const { backup, prices } = stores.log;
  const { groups } = await nodes.start("ada", { hasUnseenHistory: true });
  const machine = seatsMachine(undefined, { waiting: [] });
  const seats = groups.join("seats", { expect: 1, machine, from: [backup] });
  deepEqual((await seats.query("prices")).result, prices);
  deepEqual((await seats.query("fields")).result, ["sold", "waiting"]);
});

test("the histories that 0.8.0 recorded accept the same build, and reject a changed rule", () => {
  const { seats, till } = recording<Record<"seats" | "till", string>>("0.8.0", "histories");
  checkHistory(seatsMachine(), seats);
  checkHistory(tillMachine(), till);
  throws(() => checkHistory(seatsMachine(1_500), seats), /in the recording, but/);
  throws(() => checkHistory(tillMachine(1_500), till), /is 1200 .* but 1500/);
});
