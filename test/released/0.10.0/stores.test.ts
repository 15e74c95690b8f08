import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { checkHistory } from "../../../src/testing/index.ts";
import { reporters } from "../../features/groups/bookings-kit.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { recording } from "../recordings.ts";
import { restart } from "../stored-nodes.ts";
import { chargeAll, type Diner, openDiner, ordersMachine } from "./diner.ts";
import type { RecordedDiner } from "./record.ts";

const stores = recording<Record<"log" | "snapshot", RecordedDiner>>("0.10.0", "stores");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];
/** All timers but the last become due meanwhile. */
const DOWNTIME_MS = 300_000;
const FIRED = ["fired", "tied/b", "tied/a", "replaced"];

async function deploy(nodes: Nodes, recorded: RecordedDiner, lateMs?: number) {
  await nodes.sleep(recorded.endedMs + DOWNTIME_MS);
  return openDiner(await restart(nodes, recorded), {}, ordersMachine(lateMs));
}

async function assertTimersFire(nodes: Nodes, { orders }: Diner): Promise<void> {
  await nodes.sleep(60_000);
  deepEqual((await orders.query("fired")).result, FIRED);
  await nodes.sleep(60_000);
  deepEqual((await orders.query("fired")).result, [...FIRED, "late/größer"]);
  deepEqual(reporters(nodes), []);
}

const outcomesOf = async ({ orders }: Diner) => new Map((await orders.query("outcomes")).result);

for (const [name, recorded] of Object.entries(stores)) {
  scenario(
    `each timer in a ${name} of 0.10.0 fires once, in order, and not early`,
    async (nodes) => assertTimersFire(nodes, await deploy(nodes, recorded)),
    SEEDS,
  );

  scenario(
    `each job in a ${name} of 0.10.0 keeps its attempt and idempotency key, and reports its end once`,
    async (nodes) => {
      const diner = await deploy(nodes, recorded);
      deepEqual(await chargeAll(nodes, diner), recorded.runs);
      const expected = new Map([
        ["__proto__", ["paid"]],
        ["declined", ["card-declined"]],
        ["unreported", ["paid"]],
        ["postponed", ["paid later"]],
        ["waiting", ["paid later"]],
        ["cancelled", ["cancelled"]],
        ["deleted", ["deleted"]],
        ["undelivered", ["paid later"]],
      ]);
      deepEqual(await outcomesOf(diner), expected);
      equal((await diner.orders.query("hasPrototype")).result, false);

      await diner.payments.retry("declined");
      await chargeAll(nodes, diner);
      deepEqual(await outcomesOf(diner), expected.set("declined", ["card-declined", "paid later"]));
    },
    SEEDS,
  );
}

scenario(
  "the digests that 0.10.0 logged reveal a build that sets other deadlines",
  async (nodes) => {
    await (await deploy(nodes, stores.log, 1)).orders.when.online();
    await nodes.sleep(1_000);
    deepEqual(reporters(nodes), ["ada"]);
  },
  SEEDS,
);

scenario("an export of 0.10.0 keeps its timers, and the idempotency key of its message", async (nodes) => {
  const { backup, endedMs, runs } = stores.log;
  await nodes.sleep(endedMs + DOWNTIME_MS);
  const diner = openDiner(await nodes.start("ada", { hasUnseenHistory: true }), { from: [backup] });
  await assertTimersFire(nodes, diner);
  deepEqual(await chargeAll(nodes, diner), [runs.find(({ order }) => order === "undelivered")]);
});

test("a history that 0.10.0 recorded accepts the same build, and rejects one that sets other deadlines", () => {
  const { orders } = recording<{ orders: string }>("0.10.0", "histories");
  checkHistory(ordersMachine(), orders);
  throws(() => checkHistory(ordersMachine(1), orders), /timer/);
});
