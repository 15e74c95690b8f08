// The events of the status say only what has happened.
import { deepEqual, ok } from "node:assert/strict";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { statusCommand } from "./status-kit.ts";
import { blockLeaders, codesOf, keepCalling, startShop } from "./symptoms-kit.ts";

const SEEDS = [1];

/** The messages of the events of `orders`. */
async function eventsOf(nodes: Nodes): Promise<readonly string[]> {
  const { json } = await statusCommand(nodes)(undefined, { hasEvents: true });
  return json.events.flatMap(({ group, message }) => (group === "orders" ? [message] : []));
}

scenario(
  "calls that keep failing for lack of a quorum are not reported as recovered",
  async (nodes) => {
    const { ada } = await startShop(nodes);
    await keepCalling(nodes, 40_000, () => ada.orders.execute({ pay: "throw" }), 5_500);
    deepEqual(codesOf(ada), ["calls-failing"]);
    for (const name of ["bob", "cyd"]) nodes.kill(name);
    await keepCalling(nodes, 90_000, () => ada.orders.execute({ pay: "cash" }), 5_500);
    ok(!codesOf(ada).includes("calls-failing"));
    deepEqual(
      (await eventsOf(nodes)).filter((message) => message.startsWith("calls")),
      ["calls started to fail"],
    );
  },
  SEEDS,
);

scenario(
  "a group that has no leader any more is not reported as stable",
  async (nodes) => {
    const { ada, bob, cyd } = await startShop(nodes);
    await blockLeaders(nodes, [ada, bob, cyd], 5);
    for (const name of ["bob", "cyd"]) nodes.kill(name);
    await nodes.sleep(310_000);
    ok(!codesOf(ada).includes("leader-changing"));
    deepEqual(
      (await eventsOf(nodes)).filter((message) => message.startsWith("the leader")),
      ["the leader kept changing"],
    );
  },
  SEEDS,
);

scenario(
  "a follower that restarts or reconnects reports no election that it has missed",
  async (nodes) => {
    const { ada, bob, start } = await startShop(nodes);
    const elections = async () => (await eventsOf(nodes)).filter((message) => message.endsWith("became leader"));
    await nodes.sleep(30_000);
    nodes.cut(["cyd"], ["ada", "bob"]);
    await ada.orders.transferLeadership(bob.network.peerId);
    await nodes.sleep(30_000);
    nodes.heal();
    await nodes.sleep(30_000);
    deepEqual((await elections()).slice(-2), ["ada became leader", "bob became leader"]);
    await nodes.network("cyd").close();
    await (await start("cyd")).network.when.ready();
    deepEqual((await elections()).slice(-2), ["ada became leader", "bob became leader"]);
  },
  SEEDS,
);
