// Increments of a map with a schema, from several members and gateways at once.
import { deepEqual, equal, ok } from "node:assert/strict";
import { z } from "zod";
import { type CollectionGroup, defineMap } from "../../../src/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { openTestedClient } from "../client/built.ts";
import { token } from "../client/setup.ts";
import { outcomeOf, times } from "../queues/setup.ts";
import { leaderAndFollowers, msOf } from "./members.ts";

const Stock = defineMap<string, number>("stock", { schema: z.number().min(0) });
const Orders = defineMap<number, boolean>("orders");
type Counter = { increment(key: string, by?: number): Promise<{ result: number }> };

async function membersOf(nodes: Nodes): Promise<[CollectionGroup, ...CollectionGroup[]]> {
  const { leader, writer, other } = await leaderAndFollowers(nodes);
  nodes.hopUs = 5_000;
  return [leader, writer, other];
}

/** Starts a gateway, and returns a function that opens a client of it. */
function gatewayOf(nodes: Nodes, group: CollectionGroup): () => Counter {
  const gateway = simulatedGateway({ group, collections: [Stock], token });
  const env = nodes.world.env("client");
  const own = { clock: env.clock, random: env.random, after: env.after.bind(env) };
  nodes.onClose(() => gateway.close());
  return () => openTestedClient(own, "http://127.0.0.1/", { token, fetch: gateway.fetch }).collection(Stock);
}

scenario("members and their clients sell exactly the stock", async (nodes) => {
  const groups = await membersOf(nodes);
  await groups[0].collection(Stock).set("tea", 100);
  const sellers = groups.flatMap((group) => [group.collection(Stock) as Counter, gatewayOf(nodes, group)()]);
  const sales = sellers.flatMap((stock) => times(40, () => stock.increment("tea", -1).then(({ result }) => result)));
  const outcomes = await Promise.all(sales.map(outcomeOf));
  const expected = [...times(100, (left) => left), ...times(140, () => "schema-rejected")];
  deepEqual(outcomes.map(String).sort(), expected.map(String).sort());
});

scenario(
  "three members fail no increment of a hot counter, and share round trips",
  async (nodes) => {
    const groups = await membersOf(nodes);
    const burst = async (group: CollectionGroup): Promise<void> => {
      const sums = await Promise.all(times(1_200, () => group.collection(Stock).increment("hits")));
      ok(
        sums.every(({ result }, at) => result > (sums[at - 1]?.result ?? 0)),
        "in the order of the calls",
      );
    };
    const tookMs = await msOf(nodes, Promise.all(groups.map(burst)));
    ok(tookMs < 2_000, `took ${tookMs} ms`);
    await groups[0].sync();
    equal(groups[0].collection(Stock).get("hits"), 3_600);
  },
  [1],
);

scenario("the increments of one member take one command each", async (nodes) => {
  const follower = (await membersOf(nodes))[1] as CollectionGroup;
  const { position } = follower;
  await Promise.all(times(100, () => follower.collection(Stock).increment("hits")));
  equal(follower.position - position, 100);
});

/** Makes 300 calls, three every 3 ms, which is far more than one per round trip. */
async function keepsUp(nodes: Nodes, group: CollectionGroup, sell: (at: number) => Promise<unknown>): Promise<void> {
  await group.collection(Stock).set("tea", 290);
  await nodes.sleep(100);
  const sales: Promise<unknown>[] = [];
  for (let at = 0; at < 300; at++) {
    sales.push(outcomeOf(sell(at).then(() => "sold")));
    if (at % 3 === 2) await nodes.sleep(3);
  }
  const lagMs = await msOf(nodes, Promise.all(sales));
  deepEqual((await Promise.all(sales)).sort(), [...times(10, () => "schema-rejected"), ...times(290, () => "sold")]);
  ok(lagMs < 500, `the last call ended after ${lagMs} ms`);
}

scenario("transactions that increment a hot counter share round trips", async (nodes) => {
  const groups = await membersOf(nodes);
  await keepsUp(nodes, groups[0], (at) => {
    const group = groups[at % 3] as CollectionGroup;
    return group.transaction((on) => {
      on(group.collection(Orders)).set(at, true);
      on(group.collection(Stock)).increment("tea", -1);
    });
  });
  await groups[0].sync();
  equal(groups[0].collection(Orders).size, 290);
});

scenario("the clients of a gateway share round trips", async (nodes) => {
  const groups = await membersOf(nodes);
  const gateways = groups.map((group) => gatewayOf(nodes, group));
  await keepsUp(nodes, groups[0], (at) => (gateways[at % 3] as () => Counter)().increment("tea", -1));
});
