import { deepEqual, equal } from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type CollectionGroup, defineMap, type Group, type Network } from "../../../src/index.ts";
import { Counter } from "../../sim/stories/cast.ts";
import { simulate } from "../../support/simulate.ts";

// Node ends a process for an unhandled rejection. A service that shuts down in order may leave calls that it never awaited.

interface Cast {
  readonly network: Network;
  readonly group: Group<typeof Counter>;
  readonly shop: CollectionGroup;
}
type Call = (cast: Cast) => Promise<unknown>;
const Stock = defineMap<string, number>("stock");

const CALLS: Readonly<Record<string, Call>> = {
  "network.when.ready": ({ network }) => network.when.ready(),
  "network.clock.sleep": ({ network }) => network.clock.sleep(60_000),
  "discovery.when.found": ({ network }) => network.discovery.when.found({ minimumOf: 9 }),
  "discovery.dial": ({ network }) => network.discovery.dial("10.0.0.2:7000"),
  "group.execute": ({ group }) => group.execute({ add: 1 }),
  "group.executeMany": ({ group }) => group.executeMany([{ add: 1 }, { add: 2 }]),
  "group.feed": ({ group }) => group.feed({ add: 1 }),
  "group.query": ({ group }) => group.query("value"),
  "group.query of a position": ({ group }) => group.query("value", { consistency: { atLeast: 1_000 } }),
  "group.when.online": ({ group }) => group.when.online(),
  "group.when.reaches": ({ group }) => group.when.reaches(1_000),
  "group.when.leaderChanged": ({ group }) => group.when.leaderChanged(),
  "group.whileLeader": ({ group }) => group.whileLeader(() => {}),
  "map.set": ({ shop }) => shop.collection(Stock).set("tea", 1),
  "map.increment": ({ shop }) => shop.collection(Stock).increment("tea"),
  "map.update": ({ shop }) => shop.collection(Stock).update("tea", () => 1),
  "map.setMany": ({ shop }) => shop.collection(Stock).setMany([["tea", 1]]),
  "shop.transaction": ({ shop }) => shop.transaction((on) => on(shop.collection(Stock)).set("tea", 1)),
  "shop.sync": ({ shop }) => shop.sync(),
  "shop.when.matches": ({ shop }) => shop.when.matches(() => false),
};

describe("an unawaited call does not crash the process", () => {
  const unhandled: unknown[] = [];
  const note = (cause: unknown): void => void unhandled.push(cause);
  before(() => process.on("unhandledRejection", note));
  after(() => process.off("unhandledRejection", note));

  for (const [name, call] of Object.entries(CALLS)) {
    for (const moment of ["lonely", "sent", "closed"] as const) {
      it(`${name}: ${moment}`, async () => {
        let isOver = false;
        await simulate(
          async (sim) => {
            const { a, b, c } = await sim.group(Counter, ["a", "b", "c"]);
            await sim.elect(b);
            const [shop] = [a, b, c].map(({ network }) => network.collections.join("shop", { expect: 3 }));
            await shop?.when.online();
            if (moment !== "closed") sim.cut(a, [b, c]);
            // A node still sends calls until it knows that it is alone.
            if (moment === "lonely") await a.group.when.noQuorum();
            if (moment === "closed") await a.network.close();
            void call({ network: a.network, group: a.group, shop: shop as CollectionGroup });
            await sim.sleep(10);
            await a.network.close();
            isOver = true;
          },
          { seeds: 1, faults: {} },
        );
        // Node reports a rejection in a later tick.
        await new Promise(setImmediate);
        equal(isOver, true);
        deepEqual(unhandled.splice(0), []);
      });
    }
  }

  it("and a caller that awaits it gets the error", async () => {
    await simulate(
      async (sim) => {
        const { a } = await sim.group(Counter, ["a"]);
        // This group never forms, so the command cannot complete while the node closes.
        const sent = a.network.groups.join("unformed", { machine: Counter, expect: 3 }).execute({ add: 1 });
        const waiting = a.network.clock.sleep(60_000);
        await a.network.close();
        deepEqual(
          (await Promise.allSettled([sent, waiting])).map((end) => end.status === "rejected" && end.reason.code),
          ["closed", "closed"],
        );
      },
      { seeds: 1 },
    );
  });
});
