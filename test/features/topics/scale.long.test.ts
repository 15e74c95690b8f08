import { deepEqual, equal } from "node:assert/strict";
import { it } from "node:test";
import { simulate } from "../../support/simulate.ts";
import { collect, linksOf, openOn, pairsOf, subscriptionsOf } from "./kit.ts";

it("a topic holds 100,000 subscriptions on one link per pair of nodes", () =>
  simulate(
    async (sim) => {
      const nodes = [await sim.node("a"), await sim.node("b"), await sim.node("c")] as const;
      const [atA, atB] = openOn(nodes[0], nodes[1]);
      const rooms = await Promise.all(Array.from({ length: 100_000 }, (_, at) => atB.subscribe(`room:${at}`)));
      const got = rooms.filter((_, at) => at % 33_333 === 0).map(collect);
      const [atC] = openOn(nodes[2]);
      for (const topic of [atA, atC]) {
        for (const at of [0, 33_333, 66_666, 99_999]) await topic.publish(`room:${at}`, at);
      }
      await sim.sleep(2_000);
      deepEqual(
        got.map(pairsOf),
        [0, 33_333, 66_666, 99_999].map((at) => [
          [at, 0],
          [at, 0],
        ]),
      );
      deepEqual(nodes.map(linksOf), [2, 2, 2]);
      equal(subscriptionsOf(nodes[1]), 100_000);
    },
    { seeds: 1 },
  ));
