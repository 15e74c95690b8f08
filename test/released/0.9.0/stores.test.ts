import { deepEqual, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { checkHistory } from "../../../src/testing/index.ts";
import { reporters } from "../../features/groups/bookings-kit.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { recording } from "../recordings.ts";
import { restart, withoutFiles } from "../stored-nodes.ts";
import { auctionsMachine, openHouse, sendMails } from "./house.ts";
import type { RecordedHouse } from "./record.ts";

const stores = recording<Record<"log" | "snapshot", RecordedHouse>>("0.9.0", "stores");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];
const DOWNTIME_MS = 300_000;
const isAboutVase = (mail: object): boolean => JSON.stringify(mail).includes("vase");

async function deploy(nodes: Nodes, recorded: RecordedHouse, news?: string) {
  await nodes.sleep(recorded.endedMs + DOWNTIME_MS);
  return openHouse(await restart(nodes, recorded), {}, auctionsMachine(news));
}

for (const [name, recorded] of Object.entries(stores)) {
  scenario(
    `a ${name} of 0.9.0 yields one job for each message, with the same idempotency key, and its clock catches up`,
    async (nodes) => {
      const house = await deploy(nodes, recorded);
      deepEqual(await sendMails(house), recorded.sent);
      const { result: timesMs } = await house.auctions.query("closedAtMs");
      deepEqual(timesMs.slice(0, -1), recorded.closedAtMs);
      ok(Number(timesMs.at(-1)) - Number(timesMs.at(-2)) > DOWNTIME_MS);
      deepEqual(reporters(nodes), []);
    },
    SEEDS,
  );
}

scenario(
  "messages that 0.9.0 delivered but did not acknowledge become no second job",
  async (nodes) => {
    const { files, groupId, undelivered, sent } = withoutFiles(stores.log, stores.log.groupId);
    ok(Object.keys(undelivered).length > 0, `the recording has files of ${groupId}`);
    const house = await deploy(nodes, { ...stores.log, files: { ...files, ...undelivered } });
    deepEqual(await sendMails(house), sent.filter(isAboutVase));
  },
  SEEDS,
);

scenario(
  "the digests that 0.9.0 logged reveal a build that emits other values",
  async (nodes) => {
    await (await deploy(nodes, stores.log, "withdrawn")).auctions.when.online();
    await nodes.sleep(1_000);
    deepEqual(reporters(nodes), ["ada"]);
  },
  SEEDS,
);

scenario("an export of 0.9.0 keeps its undelivered messages", async (nodes) => {
  const { backup, sent } = stores.log;
  const network = await nodes.start("ada", { hasUnseenHistory: true });
  const mails = await sendMails(openHouse(network, { from: [backup] }));
  deepEqual(
    mails,
    sent.filter((mail) => !isAboutVase(mail)),
  );
});

test("a history that 0.9.0 recorded accepts the same build, and rejects one that emits other values", () => {
  const { auctions } = recording<{ auctions: string }>("0.9.0", "histories");
  checkHistory(auctionsMachine(), auctions);
  throws(() => checkHistory(auctionsMachine("withdrawn"), auctions), /withdrawn/);
});
